package steadfast;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static steadfast.Checks.assertHas;
import static steadfast.Checks.until;

import io.temporal.client.WorkflowFailedException;
import io.temporal.client.WorkflowStub;
import io.temporal.client.schedules.Schedule;
import io.temporal.client.schedules.ScheduleActionStartWorkflow;
import io.temporal.client.schedules.ScheduleClient;
import io.temporal.client.schedules.ScheduleClientOptions;
import io.temporal.client.schedules.ScheduleException;
import io.temporal.client.schedules.ScheduleHandle;
import io.temporal.client.schedules.ScheduleIntervalSpec;
import io.temporal.client.schedules.ScheduleOptions;
import io.temporal.client.schedules.ScheduleSpec;
import io.temporal.common.WorkflowExecutionHistory;
import io.temporal.failure.TerminatedFailure;
import io.temporal.testing.WorkflowReplayer;
import io.temporal.worker.Worker;
import io.temporal.worker.WorkerFactory;
import io.temporal.workflow.Async;
import io.temporal.workflow.DynamicQueryHandler;
import io.temporal.workflow.Promise;
import io.temporal.workflow.Workflow;
import java.time.Duration;
import java.util.List;
import java.util.UUID;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;

class WorkflowsTest {
  @AutoClose
  private final Scene scene = new Scene();

  @Test
  void aTimerFiresAfterItsTime() {
    Script script = input -> {
      long start = Workflow.currentTimeMillis();
      Workflow.sleep(Duration.ofMillis(200));
      return String.valueOf(Workflow.currentTimeMillis() - start);
    };
    assertTrue(Long.parseLong(scene.worker(script).run("")) >= 200);
  }

  @Test
  void aParentSignalsItsChildAndGetsTheResult() {
    Script script = input -> {
      Counter child = Workflow.newChildWorkflowStub(Counter.class);
      Promise<Integer> total = Async.function(child::count);
      Workflow.getWorkflowExecution(child).get();
      child.finish();
      return "the child counted " + total.get();
    };
    assertEquals("the child counted 0", scene.worker(script, Counter.Impl.class).run(""));
  }

  @Test
  void aChildEndsWithItsParent() {
    Script script = input -> {
      Counter child = Workflow.newChildWorkflowStub(Counter.class);
      Async.function(child::count);
      return Workflow.getWorkflowExecution(child).get().getWorkflowId();
    };
    WorkflowStub child = scene.client.newUntypedWorkflowStub(scene.worker(script, Counter.Impl.class).run(""));
    var failed = assertThrows(WorkflowFailedException.class, () -> child.getResult(Integer.class));
    assertInstanceOf(TerminatedFailure.class, failed.getCause());
  }

  @Test
  void theClientFollowsContinueAsNew() {
    Script script = input -> {
      if (input.length() < 3) {
        Workflow.continueAsNew(input + "x");
      }
      return input;
    };
    assertEquals("xxx", scene.worker(script).run(""));
    until("three runs have continued", () -> scene.count("ExecutionStatus = 'ContinuedAsNew'") == 3);
  }

  public static class Versioned implements Script {
    @Override
    public String run(String input) {
      int version = Workflow.getVersion("voucher", Workflow.DEFAULT_VERSION, 1);
      String voucher = version == 1 ? Workflow.sideEffect(String.class, () -> UUID.randomUUID().toString()) : "none";
      Workflow.registerListener((DynamicQueryHandler) (name, arguments) -> voucher);
      Workflow.sleep(Duration.ofMillis(1));
      return voucher;
    }
  }

  @Test
  void aReplayHasTheSameVersionAndSideEffect() {
    WorkflowStub workflow = scene.worker(Versioned.class).start("Script", "");
    String voucher = assertHas(workflow.getResult(String.class), "^[-0-9a-f]{36}$");
    scene.stopWorkers();
    scene.worker(Versioned.class);
    assertEquals(voucher, workflow.query("voucher", String.class));
  }

  @Test
  void theReplayerAcceptsOnlyCodeThatMatchesTheHistory() throws Exception {
    WorkflowStub workflow = scene.worker(Versioned.class).start("Script", "");
    workflow.getResult(String.class);
    var history = WorkflowExecutionHistory.fromJson(scene.client.fetchHistory(Scene.id(workflow)).toJson(false));
    WorkflowReplayer.replayWorkflowExecution(history, replayer(Versioned.class));
    Worker changed = replayer(WithoutTimer.class);
    var mismatch = assertThrows(RuntimeException.class, () -> WorkflowReplayer.replayWorkflowExecution(history, changed));
    assertHas(mismatch.getMessage(), "TMPRL1100");
  }

  public static class WithoutTimer implements Script {
    @Override
    public String run(String input) {
      return input;
    }
  }

  private Worker replayer(Class<?> workflow) {
    Worker worker = WorkerFactory.newInstance(scene.client).newWorker(scene.queue, scene.workerOptions.build());
    worker.registerWorkflowImplementationTypes(workflow);
    return worker;
  }

  @Test
  void aScheduleStartsWorkflowsUntilItIsPaused() {
    scene.worker((Script) input -> input);
    var schedules = ScheduleClient.newInstance(
        scene.namespace.service(), ScheduleClientOptions.newBuilder().setNamespace(scene.namespace.name()).build());
    var action = ScheduleActionStartWorkflow.newBuilder().setWorkflowType(Script.class).setArguments("tick");
    var spec = ScheduleSpec.newBuilder().setIntervals(List.of(new ScheduleIntervalSpec(Duration.ofSeconds(1))));
    var schedule = Schedule.newBuilder().setAction(action.setOptions(scene.options().build()).build()).setSpec(spec.build());
    ScheduleHandle handle = schedules.createSchedule(scene.queue, schedule.build(), ScheduleOptions.newBuilder().build());
    until("two runs are completed", () -> scene.count("ExecutionStatus = 'Completed'") >= 2);
    handle.pause("holidays");
    assertTrue(handle.describe().getSchedule().getState().isPaused());
    until("it is listed", () -> schedules.listSchedules().anyMatch(entry -> entry.getScheduleId().equals(scene.queue)));
    handle.delete();
    assertThrows(ScheduleException.class, handle::describe);
  }
}
