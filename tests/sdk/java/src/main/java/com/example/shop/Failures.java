package com.example.shop;

import io.temporal.activity.ActivityInterface;
import io.temporal.failure.ActivityFailure;
import io.temporal.failure.ApplicationFailure;
import io.temporal.workflow.Saga;
import io.temporal.workflow.Workflow;
import io.temporal.workflow.WorkflowInterface;
import io.temporal.workflow.WorkflowMethod;
import java.util.concurrent.ExecutionException;

/** Workflows that fail, or whose activities fail. The worker's defaults say how often an activity is tried. */
public final class Failures {
  private Failures() {}

  static Payments payments() {
    return Workflow.newActivityStub(Payments.class);
  }

  public static class Charges implements Order {
    @Override
    public void place(Cart cart) {
      payments().charge();
    }
  }

  public static class PrintsInvoice implements Order {
    @Override
    public void place(Cart cart) {
      payments().printInvoice();
    }
  }

  @WorkflowInterface
  public interface Refund {
    @WorkflowMethod(name = "Order")
    void place(Cart cart) throws InterruptedException, ExecutionException;
  }

  public static class Refunds implements Refund {
    @Override
    public void place(Cart cart) throws InterruptedException, ExecutionException {
      payments().refund();
    }
  }

  public static class ChecksFraud implements Order {
    @Override
    public void place(Cart cart) {
      payments().checkFraud();
    }
  }

  @ActivityInterface
  public interface Parcels {
    void sendParcel();
  }

  public static class UnknownActivity implements Order {
    @Override
    public void place(Cart cart) {
      Workflow.newActivityStub(Parcels.class).sendParcel();
    }
  }

  public static class Declined implements Order {
    @Override
    public void place(Cart cart) {
      throw ApplicationFailure.newFailure("the card was declined", "CardDeclined"); // blame: failed-application-failure
    }
  }

  @WorkflowInterface
  public interface Shipment {
    @WorkflowMethod
    void ship();
  }

  public static class ShipmentImpl implements Shipment {
    @Override
    public void ship() {
      throw ApplicationFailure.newFailure("no carrier serves Atlantis", "NoCarrier"); // blame: failed-child
    }
  }

  public static class Ships implements Order {
    @Override
    public void place(Cart cart) {
      Workflow.newChildWorkflowStub(Shipment.class).ship();
    }
  }

  public static class WrapsInRuntimeException implements Order {
    @Override
    public void place(Cart cart) {
      try {
        payments().printInvoice();
      } catch (ActivityFailure e) {
        throw new RuntimeException("the order has no invoice", e);
      }
    }
  }

  public static class WrapsInApplicationFailure implements Order {
    @Override
    public void place(Cart cart) {
      try {
        payments().printInvoice();
      } catch (ActivityFailure e) {
        throw ApplicationFailure.newFailureWithCause("the order was given up", "OrderFailed", e);
      }
    }
  }

  public static class Compensates implements Order {
    @Override
    public void place(Cart cart) {
      Saga saga = new Saga(new Saga.Options.Builder().setParallelCompensation(true).build());
      saga.addCompensation(payments()::printInvoice);
      saga.compensate();
    }
  }
}
