package com.example.shop;

import io.temporal.workflow.Async;
import io.temporal.workflow.CompletablePromise;
import io.temporal.workflow.Promise;
import io.temporal.workflow.Workflow;
import java.time.Duration;

/** Healthy workflows that wait. */
public final class Waits {
  private Waits() {}

  public static class ForApproval implements ApprovedOrder {
    private boolean approved;

    @Override
    public void place(Cart cart) {
      Workflow.await(() -> approved); // blame: waits-await
    }

    @Override
    public void approve() {
      approved = true;
    }
  }

  public static class InLambda implements ApprovedOrder {
    private boolean approved;

    @Override
    public void place(Cart cart) {
      Promise<Void> approval = Async.procedure(() -> {
        Workflow.await(() -> approved); // blame: waits-await-in-lambda
      });
      approval.get();
    }

    @Override
    public void approve() {
      approved = true;
    }
  }

  public static class Sleeps implements Order {
    @Override
    public void place(Cart cart) {
      Workflow.sleep(Duration.ofDays(30)); // blame: waits-sleep
    }
  }

  public static class ForPromise implements ApprovedOrder {
    private final CompletablePromise<Void> approval = Workflow.newPromise();

    @Override
    public void place(Cart cart) {
      approval.get(); // blame: waits-promise
    }

    @Override
    public void approve() {
      approval.complete(null);
    }
  }
}
