package com.example.shop;

import com.fasterxml.jackson.databind.ObjectMapper;
import com.google.common.collect.ImmutableMap;
import io.temporal.workflow.Async;
import io.temporal.workflow.Promise;
import io.temporal.workflow.UpdateMethod;
import io.temporal.workflow.Workflow;
import io.temporal.workflow.WorkflowInterface;
import io.temporal.workflow.WorkflowMethod;
import java.io.IOException;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** Workflows whose code throws or blocks. */
public final class Bugs {
  private Bugs() {}

  public static class NullCoupon implements Order {
    @Override
    public void place(Cart cart) {
      cart.coupon().trim(); // blame: null-pointer
    }
  }

  public static class EmptyCart implements Order {
    @Override
    public void place(Cart cart) {
      throw new IllegalStateException("the cart is empty"); // blame: illegal-state
    }
  }

  public static class Causes implements Order {
    @Override
    public void place(Cart cart) {
      try {
        tax();
      } catch (IllegalArgumentException e) {
        throw new IllegalStateException("could not price the order", e); // blame: chain-of-causes
      }
    }

    private void tax() {
      try {
        rate();
      } catch (UnsupportedOperationException e) {
        throw new IllegalArgumentException("could not work out the tax", e);
      }
    }

    private void rate() {
      throw new UnsupportedOperationException("no rate for Atlantis");
    }
  }

  public static class InLambda implements Order {
    @Override
    public void place(Cart cart) {
      Promise<String> first = Async.function(() -> {
        return cart.items().get(0); // blame: in-lambda
      });
      first.get();
    }
  }

  public static class InConstructor implements Order {
    public InConstructor() {
      throw new IllegalStateException("no warehouse is configured"); // blame: in-constructor
    }

    @Override
    public void place(Cart cart) {}
  }

  public static class InSignalHandler implements ApprovedOrder {
    private List<String> approvals;

    @Override
    public void place(Cart cart) {
      Workflow.await(() -> approvals != null);
    }

    @Override
    public void approve() {
      approvals.add("approved"); // blame: in-signal-handler
    }
  }

  @WorkflowInterface
  public interface ChangeableOrder {
    @WorkflowMethod(name = "Order")
    void place(Cart cart);

    @UpdateMethod
    void changeAddress();
  }

  public static class InUpdateHandler implements ChangeableOrder {
    @Override
    public void place(Cart cart) {
      Workflow.await(() -> false);
    }

    @Override
    public void changeAddress() {
      throw new IllegalArgumentException("the address has no street"); // blame: in-update-handler
    }
  }

  public static class InHelper implements Order {
    @Override
    public void place(Cart cart) {
      Prices.perItem(100, cart.items().size());
    }
  }

  public static class ParseInt implements Order {
    @Override
    public void place(Cart cart) {
      Integer.parseInt(cart.quantity()); // blame: jdk-parse-int
    }
  }

  public static class EmptyOptional implements Order {
    @Override
    public void place(Cart cart) {
      Optional.ofNullable(cart.coupon()).get(); // blame: jdk-optional
    }
  }

  public static class DuplicateKey implements Order {
    @Override
    public void place(Cart cart) {
      Stream.of("tea", "tea").collect(Collectors.toMap(item -> item, String::length)); // blame: jdk-stream
    }
  }

  public static class InJackson implements Order {
    @Override
    public void place(Cart cart) {
      new ObjectMapper().convertValue(ImmutableMap.of("colour", "red"), Cart.class); // blame: library-jackson
    }
  }

  public static class InGuava implements Order {
    @Override
    public void place(Cart cart) {
      ImmutableMap.of("tea", 1, "tea", 2); // blame: library-guava
    }
  }

  public static class Checked implements Order {
    @Override
    public void place(Cart cart) {
      try {
        Prices.read("prices.csv");
      } catch (IOException e) {
        throw Workflow.wrap(e);
      }
    }
  }

  public static class Assertion implements Order {
    @Override
    public void place(Cart cart) {
      throw new AssertionError("the total is negative"); // blame: assertion-error
    }
  }

  public static class ThreadSleep implements Order {
    @Override
    public void place(Cart cart) throws InterruptedException {
      Thread.sleep(5000); // blame: blocks-thread-sleep
    }
  }

  public static class HeldLock implements Order {
    private static final Semaphore STOCK = new Semaphore(0);

    @Override
    public void place(Cart cart) throws InterruptedException {
      reserve();
    }

    private void reserve() throws InterruptedException {
      STOCK.tryAcquire(5, TimeUnit.SECONDS); // blame: blocks-lock
    }
  }

  public static class BusyLoop implements Order {
    @Override
    public void place(Cart cart) {
      spin();
    }

    /** Ends by itself, because nothing can stop the thread. */
    private void spin() {
      long end = System.nanoTime() + 4_000_000_000L;
      while (System.nanoTime() < end) { } // blame: blocks-busy-loop
    }
  }
}
