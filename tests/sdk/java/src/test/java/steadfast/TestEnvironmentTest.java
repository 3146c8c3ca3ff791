package steadfast;

import static org.junit.jupiter.api.Assertions.assertEquals;

import com.google.protobuf.util.Durations;
import io.temporal.api.testservice.v1.LockTimeSkippingRequest;
import io.temporal.api.testservice.v1.SleepRequest;
import io.temporal.api.testservice.v1.TestServiceGrpc;
import io.temporal.api.testservice.v1.UnlockTimeSkippingRequest;
import io.temporal.client.WorkflowOptions;
import io.temporal.client.WorkflowStub;
import io.temporal.testing.TemporalDevServerOptions;
import io.temporal.testing.TestEnvironmentOptions;
import io.temporal.testing.TestWorkflowEnvironment;
import io.temporal.worker.WorkerOptions;
import io.temporal.workflow.DynamicSignalHandler;
import io.temporal.workflow.Workflow;
import java.nio.file.Path;
import java.time.Duration;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** The SDK's test environment with Steadfast as its server. */
class TestEnvironmentTest {
  private static final String QUEUE = "reminders";
  private static final WorkflowOptions OPTIONS = WorkflowOptions.newBuilder().setTaskQueue(QUEUE).build();

  @TempDir
  private Path folder;

  /** Waits 30 days for a signal. */
  public static class Reminder implements Script {
    private boolean paid;

    @Override
    public String run(String input) {
      long start = Workflow.currentTimeMillis();
      Workflow.registerListener((DynamicSignalHandler) (name, arguments) -> paid = true);
      Workflow.await(Duration.ofDays(30), () -> paid);
      return (paid ? "paid" : "overdue") + " on day " + Duration.ofMillis(Workflow.currentTimeMillis() - start).toDays();
    }
  }

  @Test
  void theEnvironmentStartsSteadfastAsItsLocalServer() {
    var server = TemporalDevServerOptions.newBuilder().setExistingPath(Programs.STEADFAST)
        .setLogFile(folder.resolve("server.log").toString()).build();
    try (TestWorkflowEnvironment environment = TestWorkflowEnvironment.startLocal(server)) {
      WorkflowStub reminder = remind(environment);
      reminder.signal("pay");
      assertEquals("paid on day 0", reminder.getResult(String.class));
    }
  }

  @Test
  void theTestServerSkipsTimeWhileItIsUnlocked() {
    try (OwnServer server = OwnServer.forTests(folder); TestWorkflowEnvironment environment = connect(server)) {
      WorkflowStub reminder = remind(environment);
      var clock = clock(environment);
      clock.unlockTimeSkipping(UnlockTimeSkippingRequest.getDefaultInstance());
      assertEquals("overdue on day 30", reminder.getResult(String.class));
      clock.lockTimeSkipping(LockTimeSkippingRequest.getDefaultInstance());
    }
  }

  @Test
  void theTestServerSkipsAsMuchTimeAsATestSleeps() {
    try (OwnServer server = OwnServer.forTests(folder); TestWorkflowEnvironment environment = connect(server)) {
      WorkflowStub reminder = remind(environment);
      clock(environment).unlockTimeSkippingWithSleep(SleepRequest.newBuilder().setDuration(Durations.fromHours(250)).build());
      reminder.signal("pay");
      assertEquals("paid on day 10", reminder.getResult(String.class));
    }
  }

  private static TestWorkflowEnvironment connect(OwnServer server) {
    return TestWorkflowEnvironment.newInstance(
        TestEnvironmentOptions.newBuilder().setUseExternalService(true).setTarget(server.address()).build());
  }

  private static TestServiceGrpc.TestServiceBlockingStub clock(TestWorkflowEnvironment environment) {
    return TestServiceGrpc.newBlockingStub(environment.getWorkflowServiceStubs().getRawChannel());
  }

  private static WorkflowStub remind(TestWorkflowEnvironment environment) {
    var patient = WorkerOptions.newBuilder().setDefaultDeadlockDetectionTimeout(60_000).build();
    environment.newWorker(QUEUE, patient).registerWorkflowImplementationTypes(Reminder.class);
    environment.start();
    WorkflowStub reminder = environment.getWorkflowClient().newUntypedWorkflowStub("Script", OPTIONS);
    reminder.start("");
    return reminder;
  }
}
