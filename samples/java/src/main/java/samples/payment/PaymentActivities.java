package samples.payment;

import io.temporal.activity.ActivityInterface;
import io.temporal.activity.ActivityMethod;

/** The activities of the payment, under the names that they have in all languages. */
@ActivityInterface
public interface PaymentActivities {
  /** Asks the payment provider for the money. The provider takes it once for each idempotency key. */
  @ActivityMethod(name = "chargeCard")
  String chargeCard(String idempotencyKey, Order order);

  /** Marks the order as paid. */
  @ActivityMethod(name = "updateOrder")
  void updateOrder(String order, String charge);
}
