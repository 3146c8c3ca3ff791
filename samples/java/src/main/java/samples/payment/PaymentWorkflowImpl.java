package samples.payment;

import io.temporal.activity.ActivityOptions;
import io.temporal.common.RetryOptions;
import io.temporal.workflow.Workflow;
import java.time.Duration;

/**
 * Charges a card, then marks the order as paid. If the worker dies between the two steps, another worker continues with
 * the second step and does not repeat the first.
 */
public final class PaymentWorkflowImpl implements PaymentWorkflow {
  private final PaymentActivities activities = Workflow.newActivityStub(PaymentActivities.class, ActivityOptions.newBuilder()
      // If a worker dies, the server retries its activity after this timeout. It is short to keep the demo quick.
      .setStartToCloseTimeout(Duration.ofSeconds(3))
      .setRetryOptions(RetryOptions.newBuilder().setInitialInterval(Duration.ofMillis(200)).build())
      .build());

  @Override
  public Receipt pay(Order order) {
    // The key comes from the order, so every attempt sends the same one.
    String charge = activities.chargeCard("charge-" + order.id(), order);
    activities.updateOrder(order.id(), charge);
    return new Receipt(order.id(), charge);
  }
}
