package steadfast;

import com.example.shop.Bugs;
import com.example.shop.Cart;
import com.example.shop.Changes;
import com.example.shop.Failures;
import com.example.shop.PaymentsImpl;
import com.example.shop.Waits;
import io.temporal.client.WorkflowStub;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;
import java.util.stream.Stream;

/**
 * A way in which an order of the shop does not progress.
 *
 * @param about what the code does
 * @param blame the line at fault, or null if no single line is
 * @param words regular expressions for the true cause
 */
record Situation(String name, Kind kind, String about, Function<Scene, WorkflowStub> stage, Blame blame, String... words) {
  enum Kind { TASK_FAILS, DOES_NOT_REPLAY, ACTIVITY_FAILS, FAILED, WAITS }

  static final Cart CART = new Cart(null, "two", List.of());

  /** For a trace without a frame of the user: any line would be one of a library. */
  private static final String NO_LINE = "^(?!.*, line \\d)";

  static Stream<Situation> all() {
    return Stream.of(bugs(), blocks(), mismatches(), activities(), failures(), waits()).flatMap(List::stream);
  }

  private static List<Situation> bugs() {
    return List.of(
        bug("null-pointer", "The workflow calls a method on null", Bugs.NullCoupon.class, "NullPointerException"),
        bug("illegal-state", "The workflow throws", Bugs.EmptyCart.class, "IllegalStateException", "the cart is empty"),
        new Situation("chain-of-causes", Kind.TASK_FAILS, "The workflow throws in place, caused in tax, caused in rate",
            order(Bugs.Causes.class), Blame.of("chain-of-causes"), "could not price the order|no rate for Atlantis"),
        bug("in-lambda", "A lambda of Async.function reads from an empty list", Bugs.InLambda.class, "IndexOutOfBounds"),
        bug("in-constructor", "The workflow's constructor throws", Bugs.InConstructor.class, "no warehouse is configured"),
        bug("in-signal-handler", "A signal handler calls a method on null", Situation::signal, "NullPointerException"),
        bug("in-update-handler", "An update handler throws", Situation::update, "the address has no street"),
        bug("helper-class", "A helper class divides by zero", Bugs.InHelper.class, "ArithmeticException"),
        bug("jdk-parse-int", "Integer.parseInt gets a word", Bugs.ParseInt.class, "NumberFormatException"),
        bug("jdk-optional", "The workflow reads an empty Optional", Bugs.EmptyOptional.class, "NoSuchElementException"),
        bug("jdk-stream", "A stream collects a key twice", Bugs.DuplicateKey.class, "Duplicate key tea"),
        bug("library-jackson", "Jackson gets an unknown field", Bugs.InJackson.class, "Unrecognized field"),
        bug("library-guava", "Guava gets a key twice", Bugs.InGuava.class, "Multiple entries with same key"),
        bug("workflow-wrap", "Workflow.wrap passes on an IOException", Bugs.Checked.class, "IOException", "prices.csv"),
        bug("assertion-error", "The workflow throws an Error", Bugs.Assertion.class, "AssertionError", "total is negative"),
        new Situation("wrong-input", Kind.TASK_FAILS, "The client passes a number where place takes a Cart",
            scene -> scene.worker(Bugs.EmptyCart.class).start("Order", 42), null, "input|DataConverterException|Cart", NO_LINE),
        new Situation("unknown-workflow-type", Kind.TASK_FAILS, "The client starts Ordr, and the worker has only Order",
            scene -> scene.worker(Bugs.EmptyCart.class).start("Ordr", CART), null, "knows the workflow type Ordr"));
  }

  private static List<Situation> blocks() {
    return List.of(
        bug("blocks-thread-sleep", "The workflow calls Thread.sleep", blocking(Bugs.ThreadSleep.class), "blocks"),
        bug("blocks-lock", "The workflow waits for a lock of the JDK", blocking(Bugs.HeldLock.class), "blocks"),
        bug("blocks-busy-loop", "The workflow spins in a loop", blocking(Bugs.BusyLoop.class), "blocks"));
  }

  private static List<Situation> mismatches() {
    return List.of(
        mismatch("timer-instead", "sleeps where the history has the activity Reserve", Changes.TimerInstead.class),
        mismatch("other-activity", "calls NotifyCustomer where the history has Reserve", Changes.OtherActivity.class),
        mismatch("step-removed", "no longer calls the activity Reserve", Changes.StepRemoved.class),
        mismatch("child-instead", "starts a child where the history has the activity Reserve", Changes.ChildInstead.class),
        mismatch("side-effect-added", "has a side effect before the activity Reserve", Changes.SideEffectAdded.class),
        new Situation("unsupported-version", Kind.DOES_NOT_REPLAY, "The history has version 1, and the code supports only 2",
            replaced(Changes.VersionDropped.class), Blame.of("unsupported-version"), "(?i)version", "reserve-first"));
  }

  private static List<Situation> activities() {
    return List.of(
        activity("activity-chain-of-causes", "An activity throws, caused by SQLException, caused by ConnectException",
            Failures.Charges.class, "Charge", "could not charge|Connection refused"),
        activity("activity-wrap", "An activity passes on an IOException with Activity.wrap",
            Failures.PrintsInvoice.class, "PrintInvoice", "the printer has no paper"),
        activity("activity-execution-exception", "The activity refund gets an ExecutionException from a future",
            Failures.Refunds.class, "Refund", "the bank does not know the account"),
        activity("activity-completion-exception", "The activity checkFraud gets a CompletionException from a future",
            Failures.ChecksFraud.class, "CheckFraud", "the model is not loaded"),
        new Situation("unknown-activity-type", Kind.ACTIVITY_FAILS, "The workflow calls SendParcel, which no worker has",
            order(Failures.UnknownActivity.class), null, "knows the activity type SendParcel"));
  }

  private static List<Situation> failures() {
    return List.of(
        failed("failed-application-failure", Kind.FAILED, "The workflow throws an ApplicationFailure",
            Failures.Declined.class, "failed-application-failure", "the card was declined"),
        failed("failed-activity", Kind.FAILED, "The workflow does not catch the ActivityFailure of Charge",
            Failures.Charges.class, "activity-chain-of-causes", "Charge", "could not charge|Connection refused"),
        failed("failed-child", Kind.FAILED, "The workflow does not catch the ChildWorkflowFailure of Shipment",
            Failures.Ships.class, "failed-child", "Shipment", "no carrier serves Atlantis"),
        failed("failed-activity-in-application-failure", Kind.FAILED, "place wraps an ActivityFailure in an ApplicationFailure",
            Failures.WrapsInApplicationFailure.class, "activity-wrap", "the order was given up|the printer has no paper",
            "^(?!.*PrintInvoice failed with OrderFailed)"),
        failed("activity-failure-in-runtime-exception", Kind.TASK_FAILS,
            "place wraps an ActivityFailure in a RuntimeException, which fails the task and not the workflow",
            Failures.WrapsInRuntimeException.class, "activity-wrap", "the order has no invoice|the printer has no paper"),
        failed("saga-compensation-exception", Kind.TASK_FAILS,
            "A compensation fails in place, and Saga.CompensationException fails the task and not the workflow",
            Failures.Compensates.class, "activity-wrap", "CompensationException|the printer has no paper"));
  }

  private static List<Situation> waits() {
    return List.of(
        waiting("waits-await", "The workflow waits in Workflow.await", Waits.ForApproval.class, "signal approve"),
        waiting("waits-await-in-lambda", "The workflow waits for a lambda that waits", Waits.InLambda.class, "signal approve"),
        waiting("waits-sleep", "The workflow sleeps for 30 days", Waits.Sleeps.class, "timer|sleep"),
        waiting("waits-promise", "The workflow waits for a promise", Waits.ForPromise.class, "signal approve"));
  }

  private static Situation bug(String name, String about, Class<?> workflow, String... words) {
    return bug(name, about, order(workflow), words);
  }

  private static Situation bug(String name, String about, Function<Scene, WorkflowStub> stage, String... words) {
    return new Situation(name, Kind.TASK_FAILS, about, stage, Blame.of(name), words);
  }

  private static Situation mismatch(String name, String about, Class<?> workflow) {
    return new Situation("nondeterminism-" + name, Kind.DOES_NOT_REPLAY, "The new code of prepare " + about,
        replaced(workflow), null, "no longer matches", "history");
  }

  private static Situation activity(String name, String about, Class<?> workflow, String... words) {
    return new Situation(name, Kind.ACTIVITY_FAILS, about, order(workflow), Blame.of(name), words);
  }

  private static Situation failed(String name, Kind kind, String about, Class<?> workflow, String blame, String... words) {
    return new Situation(name, kind, about, scene -> order(workflow).apply(scene.attempts(1)), Blame.of(blame), words);
  }

  private static Situation waiting(String name, String about, Class<?> workflow, String... words) {
    return new Situation(name, Kind.WAITS, about, order(workflow), Blame.of(name), words);
  }

  static Function<Scene, WorkflowStub> order(Class<?> workflow) {
    return scene -> scene.worker(workflow, Failures.ShipmentImpl.class, new PaymentsImpl()).start("Order", CART);
  }

  /** The SDK reports code that blocks only after it has waited for the thread. So the code must go on before the timeout. */
  private static Function<Scene, WorkflowStub> blocking(Class<?> workflow) {
    return scene -> {
      scene.workerOptions.setDefaultDeadlockDetectionTimeout(3000);
      return order(workflow).apply(scene);
    };
  }

  /** The first version of the code takes the order as far as it can. Then the new version gets a signal. */
  private static Function<Scene, WorkflowStub> replaced(Class<?> workflow) {
    return scene -> {
      WorkflowStub order = order(Changes.First.class).apply(scene);
      scene.awaitTasks(order, 2);
      scene.stopWorkers();
      scene.worker(workflow, new PaymentsImpl());
      order.signal("approve");
      return order;
    };
  }

  private static WorkflowStub signal(Scene scene) {
    WorkflowStub order = order(Bugs.InSignalHandler.class).apply(scene);
    scene.awaitTasks(order, 1);
    order.signal("approve");
    return order;
  }

  private static WorkflowStub update(Scene scene) {
    WorkflowStub order = order(Bugs.InUpdateHandler.class).apply(scene);
    scene.awaitTasks(order, 1);
    // The update never gets an answer.
    CompletableFuture.runAsync(() -> order.update("changeAddress", Void.class), task -> new Thread(task).start());
    return order;
  }

  /** Whether the line at fault fails a workflow task itself. */
  boolean isInWorkflowCode() {
    return kind == Kind.TASK_FAILS && blame != null && !blame.file().equals("PaymentsImpl.java");
  }

  @Override
  public String toString() {
    return name;
  }
}
