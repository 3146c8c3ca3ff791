package steadfast;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static steadfast.Checks.assertHas;

import com.example.shop.Markers;
import com.google.gson.GsonBuilder;
import com.google.gson.JsonObject;
import com.google.gson.JsonParser;
import com.google.protobuf.MessageOrBuilder;
import com.google.protobuf.util.JsonFormat;
import io.temporal.api.failure.v1.Failure;
import io.temporal.api.history.v1.HistoryEvent;
import io.temporal.client.WorkflowStub;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/**
 * What the SDK sends in each situation: failures, stack traces and markers. The server's own tests read recordings of them.
 * With RECORD=1, these tests write the recordings anew.
 */
class RecordedTest {
  private static final Path FOLDER = Path.of("../../../crates/sdk-failures/testdata/java");

  @ParameterizedTest
  @MethodSource("steadfast.Situation#all")
  void situation(Situation situation) throws IOException {
    try (Scene scene = new Scene().attempts(1)) {
      WorkflowStub order = situation.stage().apply(scene);
      Blame blame = situation.blame();
      var recording = about(situation.about() + (blame == null ? "." : "; see " + blame + "."));
      if (situation.kind() == Situation.Kind.WAITS) {
        scene.awaitTasks(order, 1);
        recording.addProperty("stackTrace", order.query("__stack_trace", String.class));
      } else {
        recording.add("failure", json(failure(scene, order, situation.kind())));
      }
      if (blame != null) {
        assertHas(recording.toString(), blame.file() + ":" + blame.line());
      }
      keep(situation.name(), recording);
    }
  }

  @Test
  void markers() throws IOException {
    try (Scene scene = new Scene()) {
      WorkflowStub order = Situation.order(Markers.class).apply(scene);
      order.getResult(Void.class);
      var markers = scene.events(order, HistoryEvent::hasMarkerRecordedEventAttributes).iterator();
      for (String[] expected : new String[][] {
          {"version", "Version", "gets version 2 of the change reserve-first"},
          {"side-effect", "SideEffect", "has a side effect with the value voucher-7"},
          {"mutable-side-effect", "MutableSideEffect", "sets the mutable side effect discount to 15"},
          {"local-activity", "LocalActivity", "runs the local activity SucceedAtAttempt, which returns 1 at once"},
          {"local-activity-third-attempt", "LocalActivity", "runs SucceedAtAttempt, which returns 3 at its third attempt"},
          {"local-activity-failed", "LocalActivity", "runs SucceedAtAttempt, which fails in each of its three attempts"}}) {
        var marker = markers.next().getMarkerRecordedEventAttributes();
        assertEquals(expected[1], marker.getMarkerName());
        var recording = about("Markers.place " + expected[2] + ".");
        recording.add("marker", json(marker));
        keep("marker-" + expected[0], recording);
      }
    }
  }

  private static Failure failure(Scene scene, WorkflowStub order, Situation.Kind kind) {
    return switch (kind) {
      case ACTIVITY_FAILS -> scene.event(order, HistoryEvent::hasActivityTaskFailedEventAttributes)
          .getActivityTaskFailedEventAttributes().getFailure();
      case FAILED -> scene.event(order, HistoryEvent::hasWorkflowExecutionFailedEventAttributes)
          .getWorkflowExecutionFailedEventAttributes().getFailure();
      default -> scene.event(order, HistoryEvent::hasWorkflowTaskFailedEventAttributes)
          .getWorkflowTaskFailedEventAttributes().getFailure();
    };
  }

  private static JsonObject about(String sentence) {
    var recording = new JsonObject();
    recording.addProperty("about", sentence);
    return recording;
  }

  private static JsonObject json(MessageOrBuilder message) throws IOException {
    return JsonParser.parseString(JsonFormat.printer().print(message)).getAsJsonObject();
  }

  private static void keep(String name, JsonObject recording) throws IOException {
    Path file = FOLDER.resolve(name + ".json");
    if ("1".equals(System.getenv("RECORD"))) {
      Files.createDirectories(FOLDER);
      Files.writeString(file, new GsonBuilder().setPrettyPrinting().disableHtmlEscaping().create().toJson(recording) + "\n");
    }
    assertEquals(recording.get("about"), JsonParser.parseString(Files.readString(file)).getAsJsonObject().get("about"),
        "the recording is out of date: run the tests with RECORD=1");
  }
}
