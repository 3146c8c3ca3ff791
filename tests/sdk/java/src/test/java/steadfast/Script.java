package steadfast;

import io.temporal.workflow.WorkflowInterface;
import io.temporal.workflow.WorkflowMethod;

/** A workflow that a test writes as a lambda. */
@WorkflowInterface
public interface Script {
  @WorkflowMethod
  String run(String input);
}
