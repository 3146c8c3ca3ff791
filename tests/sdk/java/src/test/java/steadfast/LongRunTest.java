package steadfast;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.temporal.api.history.v1.HistoryEvent;
import io.temporal.client.WorkflowStub;
import io.temporal.workflow.CompletablePromise;
import io.temporal.workflow.DynamicSignalHandler;
import io.temporal.workflow.Workflow;
import java.util.List;
import org.junit.jupiter.api.Test;

class LongRunTest {
  private static final int MODEL_CALLS = 12;

  @Test
  void aNewWorkerReplaysALeanHistory() {
    try (Scene scene = new Scene()) {
      Step model = conversation -> String.valueOf(conversation.length());
      WorkflowStub agent = scene.script(LongRunTest::converse, model).start("Script", "word ".repeat(100_000));
      scene.awaitTasks(agent, MODEL_CALLS + 1);
      scene.stopWorkers();

      scene.script(LongRunTest::converse, model);
      agent.signal("finish");
      assertEquals(String.valueOf(500_000 + 4 * MODEL_CALLS), agent.getResult(String.class));
      assertEquals(List.of(), scene.events(agent, HistoryEvent::hasWorkflowTaskFailedEventAttributes));
    }
  }

  /** Passes its whole conversation to each model call, and returns the last answer when it is asked to end. */
  private static String converse(String prompt) {
    CompletablePromise<String> signal = Workflow.newPromise();
    Workflow.registerListener((DynamicSignalHandler) (name, input) -> signal.complete(name));
    String answer = "";
    for (int call = 1; call <= MODEL_CALLS; call++) {
      answer = Step.call(prompt + "more".repeat(call));
    }
    signal.get();
    return answer;
  }
}
