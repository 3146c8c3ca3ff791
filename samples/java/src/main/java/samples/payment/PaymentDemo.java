package samples.payment;

import io.temporal.api.history.v1.ActivityTaskStartedEventAttributes;
import io.temporal.client.WorkflowStub;
import java.util.List;
import samples.harness.Stage;
import samples.harness.WorkerProcess;
import samples.outside.OutsideWorld.Call;

/** One kill hits two orders at different points, and neither is charged twice. */
public final class PaymentDemo {
  private PaymentDemo() {}

  public static void play(Stage stage) {
    String between = stage.id("order-1");
    String during = stage.id("order-2");
    List<String> ids = List.of(between, during);
    WorkerProcess first = stage.startWorker("updating:" + between, "charged:" + during);
    List<WorkflowStub> orders =
        ids.stream().map(id -> stage.start(PaymentWorkflow.class, PaymentWorkflow::pay, id, new Order(id, 4200))).toList();
    first.printed("holding at updating:" + between);
    first.printed("holding at charged:" + during);
    stage.say("order-1 is charged but not yet updated; order-2 is charged, but the server does not know it");
    stage.kill(first);

    WorkerProcess second = stage.startWorker();
    stage.say("after their timeout of 3 s, the second worker gets the tasks of the first one");
    List<Receipt> receipts = orders.stream().map(order -> order.getResult(Receipt.class)).toList();

    stage.equal("order-1: charged exactly once", took(stage, between), 1L);
    stage.equal("order-1: the provider was asked exactly once", calls(stage, between, "chargeCard").size(), 1);
    stage.equal("order-2: charged exactly once", took(stage, during), 1L);
    stage.equal("order-2: the provider was asked again, with the same key", calls(stage, during, "chargeCard").size(), 2);
    for (int i = 0; i < ids.size(); i++) {
      stage.equal("order-" + (i + 1) + ": updated once", calls(stage, ids.get(i), "updateOrder").size(), 1);
      stage.equal("order-" + (i + 1) + ": receipt", receipts.get(i).charge(), "charge-" + ids.get(i));
    }
    ActivityTaskStartedEventAttributes update = stage.lastAttempt(between, "updateOrder");
    stage.equal("order-1: the update that counts is attempt 2", update.getAttempt(), 2);
    stage.equal("order-1: it ran on the second worker", update.getIdentity(), second.identity());
  }

  private static List<Call> calls(Stage stage, String order, String activity) {
    return stage.calls(order).filter(call -> call.activity().equals(activity)).toList();
  }

  private static long took(Stage stage, String order) {
    return stage.calls(order).filter(call -> call.text().startsWith("the provider took")).count();
  }
}
