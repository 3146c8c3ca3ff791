package com.example.shop;

import io.temporal.activity.LocalActivityOptions;
import io.temporal.common.RetryOptions;
import io.temporal.workflow.Async;
import io.temporal.workflow.Workflow;
import java.time.Duration;

/** A workflow that records each kind of marker. */
public class Markers implements Order {
  @Override
  public void place(Cart cart) {
    var retries = RetryOptions.newBuilder().setInitialInterval(Duration.ofMillis(10)).setMaximumAttempts(3).build();
    var options = LocalActivityOptions.newBuilder().setStartToCloseTimeout(Duration.ofMinutes(1)).setRetryOptions(retries);
    Payments payments = Workflow.newLocalActivityStub(Payments.class, options.build());
    Workflow.getVersion("reserve-first", Workflow.DEFAULT_VERSION, 2);
    Workflow.sideEffect(String.class, () -> "voucher-7");
    Workflow.mutableSideEffect("discount", Integer.class, (old, now) -> !old.equals(now), () -> 15);
    payments.succeedAtAttempt(1);
    payments.succeedAtAttempt(3);
    Async.function(payments::succeedAtAttempt, 4).getFailure();
  }
}
