package steadfast;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static steadfast.Checks.assertHas;

import com.example.shop.Failures;
import com.example.shop.Payments;
import com.example.shop.PaymentsImpl;
import io.temporal.activity.Activity;
import io.temporal.activity.ActivityExecutionContext;
import io.temporal.activity.LocalActivityOptions;
import io.temporal.api.enums.v1.RetryState;
import io.temporal.api.enums.v1.TimeoutType;
import io.temporal.api.failure.v1.Failure;
import io.temporal.api.history.v1.HistoryEvent;
import io.temporal.client.WorkflowFailedException;
import io.temporal.client.WorkflowStub;
import io.temporal.common.RetryOptions;
import io.temporal.failure.ActivityFailure;
import io.temporal.failure.ApplicationFailure;
import io.temporal.failure.TimeoutFailure;
import io.temporal.workflow.Workflow;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Stream;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

class ActivitiesTest {
  @AutoClose
  private final Scene scene = new Scene();

  @Test
  void aRetryGoesOnFromTheLastHeartbeat() {
    scene.script(Step::call, input -> {
      ActivityExecutionContext context = Activity.getExecutionContext();
      return context.getHeartbeatDetails(String.class).orElseGet(() -> {
        context.heartbeat("half of " + input);
        throw new IllegalStateException("the disk is full");
      });
    });
    assertEquals("half of the report", scene.run("the report"));
  }

  @Test
  void aFailureThatIsNotRetryableReachesTheClientWithItsDetails() {
    scene.script(Step::call, input -> {
      throw ApplicationFailure.newNonRetryableFailure("declined", "CardDeclined", 51);
    });
    var failed = assertThrows(WorkflowFailedException.class, () -> scene.run(""));
    var activity = assertInstanceOf(ActivityFailure.class, failed.getCause());
    assertEquals(RetryState.RETRY_STATE_NON_RETRYABLE_FAILURE, activity.getRetryState());
    assertEquals(51, assertInstanceOf(ApplicationFailure.class, activity.getCause()).getDetails().get(Integer.class));
  }

  @Test
  void theLastFailureOfAPendingActivityKeepsAllItsCauses() {
    WorkflowStub order = Situation.order(Failures.Charges.class).apply(scene);
    Failure last = scene.awaitAttempt(order, 2).getLastFailure();
    var messages = Stream.iterate(last, failure -> !failure.getMessage().isEmpty(), Failure::getCause);
    assertHas(messages.map(Failure::getMessage).toList().toString(),
        "could not charge, no connection to the database, Connection refused");
  }

  @ParameterizedTest
  @ValueSource(ints = {10, 5000})
  void onlyTheFinalTimeoutHasTheDetailsOfTheHeartbeat(int size) {
    // The first attempt keeps the only slot, so the second one waits until the end.
    scene.workerOptions.setMaxConcurrentActivityExecutionSize(1);
    scene.activityOptions.setHeartbeatTimeout(Duration.ofSeconds(4)).setScheduleToCloseTimeout(Duration.ofSeconds(12));
    scene.script(Step::call, input -> {
      Activity.getExecutionContext().heartbeat(input);
      return Step.hang();
    });
    String details = "x".repeat(size);
    var failed = assertThrows(WorkflowFailedException.class, () -> scene.run(details));
    var timeout = assertInstanceOf(TimeoutFailure.class, failed.getCause().getCause());
    assertEquals(TimeoutType.TIMEOUT_TYPE_SCHEDULE_TO_CLOSE, timeout.getTimeoutType());
    assertEquals(details, timeout.getLastHeartbeatDetails().get(String.class));
    var cause = assertInstanceOf(TimeoutFailure.class, timeout.getCause());
    assertEquals(TimeoutType.TIMEOUT_TYPE_HEARTBEAT, cause.getTimeoutType());
    assertEquals(0, cause.getLastHeartbeatDetails().getSize());
  }

  @Test
  void aClientCompletesAnActivityWithItsToken() {
    var token = new CompletableFuture<byte[]>();
    scene.script(Step::call, input -> {
      Activity.getExecutionContext().doNotCompleteOnReturn();
      token.complete(Activity.getExecutionContext().getTaskToken());
      return null;
    });
    WorkflowStub workflow = scene.start("Script", "");
    scene.client.newActivityCompletionClient().complete(token.join(), "signed");
    assertEquals("signed", workflow.getResult(String.class));
  }

  @Test
  void aLocalActivityLeavesOneMarkerForAllItsAttempts() {
    var options = LocalActivityOptions.newBuilder().setScheduleToCloseTimeout(Duration.ofMinutes(1))
        .setRetryOptions(RetryOptions.newBuilder().setInitialInterval(Duration.ofMillis(10)).build()).build();
    Script script = input -> "attempt " + Workflow.newLocalActivityStub(Payments.class, options).succeedAtAttempt(3);
    WorkflowStub workflow = scene.worker(script, new PaymentsImpl()).start("Script", "");
    assertEquals("attempt 3", workflow.getResult(String.class));
    assertEquals(1, scene.events(workflow, HistoryEvent::hasMarkerRecordedEventAttributes).size());
    assertEquals(List.of(), scene.events(workflow, HistoryEvent::hasActivityTaskScheduledEventAttributes));
  }

  @ParameterizedTest
  @CsvSource({"false, 1", "true, 0"})
  void activitiesAreEagerUnlessTheWorkerSwitchesThatOff(boolean disabled, int eagerActivities) {
    Calls calls = new Calls();
    var service = Namespace.connect(Namespace.ADDRESS, options -> options.addGrpcClientInterceptor(calls));
    try (Scene watched = new Scene(new Namespace(service, Namespace.SHARED.name()))) {
      watched.workerOptions.setDisableEagerExecution(disabled);
      assertEquals("done", watched.script(Step::call, input -> input).run("done"));
      assertEquals(eagerActivities, calls.eagerActivities.get());
    } finally {
      service.shutdown();
    }
  }
}
