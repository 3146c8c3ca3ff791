package hello;

import io.temporal.workflow.WorkflowInterface;
import io.temporal.workflow.WorkflowMethod;

/** A workflow that says hello, pauses, and says goodbye. */
@WorkflowInterface
public interface Greet {
  @WorkflowMethod
  String greet(String name);
}
