package samples.payment;

import io.temporal.workflow.WorkflowInterface;
import io.temporal.workflow.WorkflowMethod;

/** Charges an order's card once. */
@WorkflowInterface
public interface PaymentWorkflow {
  @WorkflowMethod(name = "payment")
  Receipt pay(Order order);
}
