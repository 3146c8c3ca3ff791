package samples.payment;

import java.math.BigDecimal;
import samples.outside.OutsideWorld;

/** Carries out the activities of the payment. */
public final class PaymentActivitiesImpl implements PaymentActivities {
  private final OutsideWorld world;

  public PaymentActivitiesImpl(OutsideWorld world) {
    this.world = world;
  }

  @Override
  public String chargeCard(String idempotencyKey, Order order) {
    BigDecimal amount = BigDecimal.valueOf(order.cents(), 2);
    boolean first = world.once(idempotencyKey);
    world.note(order.id(), first ? "the provider took " + amount : "the provider knows this key, took nothing");
    world.hold("charged:" + order.id());
    return idempotencyKey;
  }

  @Override
  public void updateOrder(String order, String charge) {
    world.hold("updating:" + order);
    world.once("paid-" + order);
    world.note(order, "marked as paid by " + charge);
  }
}
