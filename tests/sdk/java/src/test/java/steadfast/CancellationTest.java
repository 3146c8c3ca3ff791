package steadfast;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static steadfast.Checks.until;

import io.temporal.activity.Activity;
import io.temporal.activity.ActivityCancellationType;
import io.temporal.api.history.v1.HistoryEvent;
import io.temporal.api.workflowservice.v1.DescribeNamespaceRequest;
import io.temporal.client.WorkflowFailedException;
import io.temporal.client.WorkflowStub;
import io.temporal.failure.CanceledFailure;
import io.temporal.workflow.Workflow;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.CountDownLatch;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class CancellationTest {
  private final CountDownLatch started = new CountDownLatch(1);

  @Test
  void aCanceledWorkflowCleansUpInADetachedScope() {
    var steps = new CopyOnWriteArrayList<Object>();
    Script script = input -> {
      try {
        Workflow.sleep(Duration.ofDays(1));
        return "woke up";
      } finally {
        Workflow.newDetachedCancellationScope(() -> Step.call("clean up")).run();
      }
    };
    try (Scene scene = new Scene()) {
      WorkflowStub workflow = scene.script(script, input -> String.valueOf(steps.add(input))).start("Script", "");
      scene.awaitTasks(workflow, 1);
      cancel(workflow);
      assertEquals(List.of("clean up"), steps);
    }
  }

  @Test
  void anActivityLearnsOfItFromAHeartbeat() throws InterruptedException {
    try (Scene scene = new Scene()) {
      scene.workerOptions.setDefaultHeartbeatThrottleInterval(Duration.ofMillis(100));
      cancelActivity(scene, input -> {
        started.countDown();
        until("a heartbeat throws", () -> {
          Activity.getExecutionContext().heartbeat(null);
          return false;
        });
        return "not canceled";
      });
    }
  }

  @Test
  void anActivityWithoutHeartbeatsLearnsOfItFromAWorkerCommand(@TempDir Path folder) throws InterruptedException {
    try (OwnServer server = OwnServer.dev(folder, OwnServer.WORKER_COMMANDS);
        Scene scene = new Scene(server.connect(options -> { }))) {
      var namespace = DescribeNamespaceRequest.newBuilder().setNamespace(scene.namespace.name()).build();
      var described = scene.namespace.service().blockingStub().describeNamespace(namespace);
      assertTrue(described.getNamespaceInfo().getCapabilities().getWorkerCommands(), "the server has no worker commands");
      cancelActivity(scene, input -> {
        started.countDown();
        var token = Activity.getExecutionContext().getCancellationToken();
        until("the activity is canceled", token::isCancellationRequested);
        token.throwIfCancellationRequested();
        return "not canceled";
      });
    }
  }

  private void cancelActivity(Scene scene, Step step) throws InterruptedException {
    scene.attempts(1).activityOptions.setCancellationType(ActivityCancellationType.WAIT_CANCELLATION_COMPLETED);
    WorkflowStub workflow = scene.script(Step::call, step).start("Script", "");
    started.await();
    cancel(workflow);
    assertEquals(1, scene.events(workflow, HistoryEvent::hasActivityTaskCanceledEventAttributes).size());
  }

  private static void cancel(WorkflowStub workflow) {
    workflow.cancel();
    var failed = assertThrows(WorkflowFailedException.class, () -> workflow.getResult(String.class));
    assertInstanceOf(CanceledFailure.class, failed.getCause());
  }
}
