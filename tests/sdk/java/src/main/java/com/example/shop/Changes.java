package com.example.shop;

import io.temporal.workflow.Workflow;
import java.time.Duration;

/** Versions of one workflow. No later one can replay a history of the first. */
public final class Changes {
  private Changes() {}

  /** Prepares the order, and waits for its approval. */
  public abstract static class Base implements ApprovedOrder {
    private boolean approved;

    abstract void prepare();

    @Override
    public void place(Cart cart) {
      prepare();
      Workflow.await(() -> approved);
    }

    @Override
    public void approve() {
      approved = true;
    }
  }

  public static class First extends Base {
    @Override
    void prepare() {
      Workflow.getVersion("reserve-first", Workflow.DEFAULT_VERSION, 1);
      Failures.payments().reserve();
    }
  }

  public static class TimerInstead extends Base {
    @Override
    void prepare() {
      Workflow.getVersion("reserve-first", Workflow.DEFAULT_VERSION, 1);
      Workflow.sleep(Duration.ofMinutes(1));
    }
  }

  public static class OtherActivity extends Base {
    @Override
    void prepare() {
      Workflow.getVersion("reserve-first", Workflow.DEFAULT_VERSION, 1);
      Failures.payments().notifyCustomer();
    }
  }

  public static class StepRemoved extends Base {
    @Override
    void prepare() {
      Workflow.getVersion("reserve-first", Workflow.DEFAULT_VERSION, 1);
    }
  }

  public static class ChildInstead extends Base {
    @Override
    void prepare() {
      Workflow.getVersion("reserve-first", Workflow.DEFAULT_VERSION, 1);
      Workflow.newChildWorkflowStub(Failures.Shipment.class).ship();
    }
  }

  public static class SideEffectAdded extends Base {
    @Override
    void prepare() {
      Workflow.getVersion("reserve-first", Workflow.DEFAULT_VERSION, 1);
      Workflow.sideEffect(Integer.class, () -> 1);
      Failures.payments().reserve();
    }
  }

  public static class VersionDropped extends Base {
    @Override
    void prepare() {
      Workflow.getVersion("reserve-first", 2, 2); // blame: unsupported-version
      Failures.payments().reserve();
    }
  }
}
