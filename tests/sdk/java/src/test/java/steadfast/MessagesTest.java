package steadfast;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static steadfast.Checks.assertHas;

import io.temporal.api.enums.v1.WorkflowIdConflictPolicy;
import io.temporal.api.history.v1.HistoryEvent;
import io.temporal.client.UpdateOptions;
import io.temporal.client.WithStartWorkflowOperation;
import io.temporal.client.WorkflowClient;
import io.temporal.client.WorkflowStub;
import io.temporal.client.WorkflowUpdateException;
import java.util.List;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;

class MessagesTest {
  @AutoClose
  private final Scene scene = new Scene().worker(Counter.Impl.class);

  @Test
  void updatesQueriesAndSignals() {
    Counter counter = scene.client.newWorkflowStub(Counter.class, scene.options().build());
    WorkflowClient.start(counter::count);
    assertEquals(2, counter.add(2));
    assertEquals(5, counter.add(3));
    assertEquals("total 5", counter.state());
    counter.finish();
    assertEquals(5, counter.count());
    assertEquals("total 5", counter.state());
  }

  @Test
  void aRejectedUpdateLeavesNoEvent() {
    WorkflowStub counter = scene.start("Counter");
    var rejected = assertThrows(WorkflowUpdateException.class, () -> counter.update("add", Integer.class, -1));
    assertHas(rejected.getCause().getMessage(), "the amount is negative");
    assertEquals(1, counter.update("add", Integer.class, 1));
    assertEquals(1, scene.events(counter, HistoryEvent::hasWorkflowExecutionUpdateAcceptedEventAttributes).size());
  }

  @Test
  void aSignalStartsTheWorkflow() {
    WorkflowStub counter = scene.client.newUntypedWorkflowStub("Counter", scene.options().build());
    counter.signalWithStart("finish", new Object[0], new Object[0]);
    assertEquals(0, counter.getResult(Integer.class));
  }

  @Test
  void anUpdateStartsTheWorkflowOnlyOnce() {
    var options = scene.options().setWorkflowIdConflictPolicy(WorkflowIdConflictPolicy.WORKFLOW_ID_CONFLICT_POLICY_USE_EXISTING);
    for (int total : List.of(4, 8)) {
      Counter counter = scene.client.newWorkflowStub(Counter.class, options.build());
      var update = UpdateOptions.<Integer>newBuilder().build();
      var start = new WithStartWorkflowOperation<>(counter::count);
      assertEquals(total, WorkflowClient.executeUpdateWithStart(counter::add, 4, update, start));
    }
  }

  @Test
  void anotherWorkerGoesOnFromTheHistory() {
    WorkflowStub counter = scene.start("Counter");
    counter.update("add", Integer.class, 7);
    scene.stopWorkers();
    scene.worker(Counter.Impl.class);
    assertEquals("total 7", counter.query("state", String.class));
    assertEquals(8, counter.update("add", Integer.class, 1));
  }
}
