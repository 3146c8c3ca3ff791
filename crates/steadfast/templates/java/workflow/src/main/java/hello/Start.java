package hello;

import io.temporal.client.WorkflowOptions;

/** Starts the workflow, and prints its result. */
public final class Start {
  public static void main(String[] args) {
    var options =
        WorkflowOptions.newBuilder()
            .setWorkflowId("greet-" + System.currentTimeMillis())
            .setTaskQueue(Settings.TASK_QUEUE);
    Greet workflow = Settings.connect().newWorkflowStub(Greet.class, options.build());
    System.out.println("Result: " + workflow.greet("Ada"));
  }
}
