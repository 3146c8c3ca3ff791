package steadfast;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static steadfast.Checks.assertHas;
import static steadfast.Checks.until;

import com.example.shop.Bugs;
import com.example.shop.Waits;
import io.temporal.api.history.v1.HistoryEvent;
import io.temporal.client.WorkflowStub;
import io.temporal.workflow.Workflow;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/** What `steadfast why` says in each situation. All of them exist at once, in one namespace and with one workflow type. */
class WhyTest {
  private static final Namespace NAMESPACE = Namespace.create();
  private static final Map<String, Scene> SCENES = new HashMap<>();
  private static final Map<String, WorkflowStub> ORDERS = new HashMap<>();

  @BeforeAll
  static void stage() {
    Situation.all().forEach(situation -> {
      Scene scene = new Scene(NAMESPACE);
      SCENES.put(situation.name(), scene);
      ORDERS.put(situation.name(), situation.stage().apply(scene));
    });
    Situation.all().forEach(situation -> settle(SCENES.get(situation.name()), ORDERS.get(situation.name()), situation.kind()));
  }

  @AfterAll
  static void stop() {
    SCENES.values().forEach(Scene::close);
  }

  @ParameterizedTest
  @MethodSource("steadfast.Situation#all")
  void theFirstSentenceNamesTheCauseAndTheCode(Situation situation) {
    String answer = NAMESPACE.why(ORDERS.get(situation.name()));
    String sentence = assertHas(Namespace.firstSentence(answer), situation.words());
    assertFalse(sentence.matches(".*(InternalWorkflowTaskException|failure executing|io\\.temporal\\.internal).*"), sentence);
    Blame blame = situation.blame();
    if (situation.isInWorkflowCode()) {
      assertHas(sentence, blame.method(), "line " + blame.line() + "\\b");
    } else if (situation.kind() == Situation.Kind.WAITS) {
      assertHas(answer, "waits in .*" + blame.method() + ".*line \\d+");
    }
  }

  @Test
  void differentBugsAreDifferentGroups() {
    String ids = bugs().map(bug -> "'" + Scene.id(ORDERS.get(bug.name())) + "'").collect(Collectors.joining(", "));
    String filter = "WorkflowId IN (" + ids + ") AND SteadfastProblemError IS NOT NULL";
    until("each has its problem", () -> NAMESPACE.count(filter).getCount() == bugs().count());
    var groups = NAMESPACE.count(filter + " GROUP BY SteadfastProblemError").getGroupsList();
    var shared = groups.stream().filter(group -> group.getCount() > 1);
    assertEquals(List.of(), shared.map(group -> group.getGroupValues(0).getData().toStringUtf8()).toList());
    assertEquals(bugs().count(), groups.size());
  }

  @ParameterizedTest
  @MethodSource("bugs")
  void noOtherWorkflowIsStuckForTheSameReason(Situation bug) {
    assertHas(NAMESPACE.why(ORDERS.get(bug.name())), "No other workflow is stuck for this reason");
  }

  @Test
  void oneBugIsOneGroupAtWhicheverEventItStrikes() {
    try (Scene scene = new Scene(Namespace.create()).worker(Bugs.InSignalHandler.class)) {
      WorkflowStub early = scene.client.newUntypedWorkflowStub("Order", scene.options().build());
      early.signalWithStart("approve", new Object[0], new Object[] {Situation.CART});
      WorkflowStub late = scene.start("Order", Situation.CART);
      scene.awaitTasks(late, 1);
      late.signal("approve");
      String filter = "SteadfastProblem = 'WorkflowCodeFails'";
      until("both fail", () -> scene.count(filter) == 2);
      assertEquals(1, scene.namespace.count(filter + " GROUP BY SteadfastProblemError").getGroupsCount());
      assertHas(scene.namespace.why(early), "Another workflow is stuck for the same reason");
    }
  }

  @Test
  void codeThatBlocksForEverShowsAsATimeout() {
    try (Scene scene = new Scene().worker((Script) input -> new CompletableFuture<String>().join())) {
      var options = scene.options().setWorkflowTaskTimeout(Duration.ofSeconds(1)).build();
      WorkflowStub workflow = scene.client.newUntypedWorkflowStub("Script", options);
      workflow.start("");
      until("it is stuck", () -> scene.count("SteadfastProblem = 'WorkflowCodeTimesOut'") == 1);
      assertHas(Namespace.firstSentence(scene.namespace.why(workflow)), "did not answer in time", "block");
    }
  }

  @Test
  void aParentNamesItsChildThatIsStuck() {
    Script parent = input -> Workflow.newUntypedChildWorkflowStub("Order").execute(String.class, Situation.CART);
    try (Scene scene = new Scene().worker(parent, Bugs.EmptyCart.class)) {
      WorkflowStub workflow = scene.start("Script", "");
      until("the child fails", () -> scene.count("SteadfastProblem = 'WorkflowCodeFails'") == 1);
      assertHas(scene.namespace.why(workflow), "child", "the cart is empty");
    }
  }

  @Test
  void aCorrectedWorkerEndsTheProblem() {
    try (Scene scene = new Scene().worker(Bugs.EmptyCart.class)) {
      WorkflowStub order = scene.start("Order", Situation.CART);
      scene.event(order, HistoryEvent::hasWorkflowTaskFailedEventAttributes);
      scene.stopWorkers();
      scene.worker(Waits.ForApproval.class).awaitTasks(order, 1);
      assertHas(Namespace.firstSentence(scene.namespace.why(order)), "Nothing is wrong", "signal approve");
      until("it is not stuck", () -> scene.count("SteadfastStuck = true") == 0);
    }
  }

  /** The situations in which a workflow is stuck, each with an error of its own. */
  static Stream<Situation> bugs() {
    return Situation.all().filter(situation -> situation.kind() == Situation.Kind.ACTIVITY_FAILS
        || situation.kind() == Situation.Kind.TASK_FAILS && (situation.blame() == null || situation.isInWorkflowCode()));
  }

  private static void settle(Scene scene, WorkflowStub order, Situation.Kind kind) {
    switch (kind) {
      case WAITS -> scene.awaitTasks(order, 1);
      case ACTIVITY_FAILS -> scene.awaitAttempt(order, 6);
      case FAILED -> scene.event(order, HistoryEvent::hasWorkflowExecutionFailedEventAttributes);
      // The SDK reports only the first failure. Four more attempts must time out until the workflow counts as stuck.
      default -> until("its task has a problem", () -> scene.count("SteadfastProblem IS NOT NULL") == 1);
    }
  }
}
