package steadfast;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static steadfast.Checks.eventually;
import static steadfast.Checks.until;

import io.temporal.api.operatorservice.v1.AddSearchAttributesRequest;
import io.temporal.client.WorkflowStub;
import io.temporal.common.SearchAttributeKey;
import io.temporal.common.SearchAttributes;
import io.temporal.serviceclient.OperatorServiceStubs;
import io.temporal.serviceclient.OperatorServiceStubsOptions;
import io.temporal.workflow.ChildWorkflowOptions;
import io.temporal.workflow.Workflow;
import java.time.OffsetDateTime;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class SearchAttributesTest {
  private static final SearchAttributeKey<String> COUNTRY = SearchAttributeKey.forKeyword("Country");
  private static final SearchAttributeKey<Long> ITEMS = SearchAttributeKey.forLong("Items");
  private static final SearchAttributeKey<Double> TOTAL = SearchAttributeKey.forDouble("Total");
  private static final SearchAttributeKey<Boolean> PAID = SearchAttributeKey.forBoolean("Paid");
  private static final SearchAttributeKey<OffsetDateTime> DUE = SearchAttributeKey.forOffsetDateTime("Due");
  private static final SearchAttributeKey<List<String>> TAGS = SearchAttributeKey.forKeywordList("Tags");
  private static final SearchAttributeKey<String> CUSTOMER = SearchAttributeKey.forText("Customer");
  private static final SearchAttributeKey<String> CUSTOMER_AS_KEYWORD = SearchAttributeKey.forKeyword("Customer");

  @AutoClose
  private final Scene scene = new Scene();

  @BeforeAll
  static void register() {
    var request = AddSearchAttributesRequest.newBuilder().setNamespace(Namespace.SHARED.name());
    Stream.of(COUNTRY, ITEMS, TOTAL, PAID, DUE, TAGS, CUSTOMER)
        .forEach(key -> request.putSearchAttributes(key.getName(), key.getValueType()));
    var options = OperatorServiceStubsOptions.newBuilder().setChannel(Namespace.SHARED.service().getRawChannel());
    OperatorServiceStubs.newServiceStubs(options.validateAndBuildWithDefaults()).blockingStub()
        .addSearchAttributes(request.build());
    eventually(() -> Namespace.SHARED.count("Country = 'NZ'"));
  }

  @Test
  void eachTypeIsKeptAndFound() {
    var due = OffsetDateTime.parse("2030-01-02T03:04:05Z");
    var attributes = SearchAttributes.newBuilder().set(COUNTRY, "NZ").set(ITEMS, 3L).set(TOTAL, 9.5).set(PAID, false)
        .set(DUE, due).set(TAGS, List.of("gift", "fragile")).set(CUSTOMER, "Acme Tools").build();
    scene.worker((Script) input -> {
      Workflow.upsertTypedSearchAttributes(PAID.valueSet(true), COUNTRY.valueUnset());
      return input;
    });
    WorkflowStub workflow = stub(attributes);
    workflow.start("");
    workflow.getResult(String.class);
    String filter = "Country IS NULL AND Items = 3 AND Total > 9 AND Paid = true AND Due > '2030-01-01T00:00:00Z'"
        + " AND Tags = 'gift' AND Customer = 'acme'";
    until("the filter finds it", () -> scene.count(filter) == 1);
    var expected = SearchAttributes.newBuilder(attributes).set(PAID, true).unset(COUNTRY).build();
    SearchAttributes described = workflow.describe().getTypedSearchAttributes();
    expected.getUntypedValues().forEach((key, value) -> assertEquals(value, described.get(key), key.getName()));
  }

  @ParameterizedTest
  @ValueSource(strings = {"start", "signal", "child"})
  void aWorkflowReadsAValueUnderTheKeyWithWhichItWasSet(String way) {
    var attributes = SearchAttributes.newBuilder().set(CUSTOMER_AS_KEYWORD, "acme").build();
    var child = ChildWorkflowOptions.newBuilder().setTypedSearchAttributes(attributes).build();
    scene.worker((Script) input -> input.equals("child")
        ? Workflow.newChildWorkflowStub(Script.class, child).run("")
        : Workflow.getTypedSearchAttributes().get(CUSTOMER_AS_KEYWORD));
    WorkflowStub workflow = stub(attributes);
    if (way.equals("signal")) {
      workflow.signalWithStart("hello", new Object[0], new Object[] {way});
    } else {
      workflow.start(way);
    }
    assertEquals("acme", workflow.getResult(String.class));
  }

  private WorkflowStub stub(SearchAttributes attributes) {
    return scene.client.newUntypedWorkflowStub("Script", scene.options().setTypedSearchAttributes(attributes).build());
  }
}
