package shop;

import com.fasterxml.jackson.databind.JsonNode;
import io.temporal.activity.ActivityOptions;
import io.temporal.activity.LocalActivityOptions;
import io.temporal.failure.ApplicationFailure;
import io.temporal.workflow.Async;
import io.temporal.workflow.DynamicSignalHandler;
import io.temporal.workflow.DynamicUpdateHandler;
import io.temporal.workflow.Promise;
import io.temporal.workflow.SignalMethod;
import io.temporal.workflow.Workflow;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.Set;
import java.util.stream.IntStream;

/** The code of all workflow types. */
public class Program {
  public interface Approve { @SignalMethod void approve(String by); }

  public interface ApproveNumber { @SignalMethod void approve(int by); }

  public interface Approved { @SignalMethod void approved(String by); }

  public interface Finish { @SignalMethod void finish(String by); }

  private final Set<String> signals = new HashSet<>();

  protected void begin() {
    interpret(Main.programs.get(Workflow.getInfo().getWorkflowType()));
  }

  private void interpret(JsonNode program) {
    for (JsonNode operation : program) {
      if (operation.get("op").asText().equals("return")) {
        return;
      }
      perform(operation);
    }
  }

  private void perform(JsonNode operation) {
    String name = operation.path("name").asText();
    JsonNode body = operation.path("body");
    int size = operation.path("size").asInt();
    Duration timeout = Duration.ofSeconds(operation.path("seconds").asInt());
    switch (operation.get("op").asText()) {
      case "activity" -> {
        var options = ActivityOptions.newBuilder().setStartToCloseTimeout(timeout).build();
        Workflow.newUntypedActivityStub(options).execute(name, String.class, size);
      }
      case "local" -> {
        var options = LocalActivityOptions.newBuilder().setStartToCloseTimeout(timeout).build();
        Workflow.newUntypedLocalActivityStub(options).execute(name, String.class, size);
      }
      case "parallel" -> parallel(body);
      case "repeat" -> IntStream.range(0, operation.get("times").asInt()).forEach(round -> interpret(body));
      case "sideEffect" -> Workflow.sideEffect(Double.class, Math::random);
      case "timer" -> Workflow.sleep(operation.get("milliseconds").asInt());
      case "signal" -> receive(name, (DynamicSignalHandler) (any, arguments) -> signals.add(any));
      case "receive" -> receive(name, typedHandler(name, operation.get("kind").asText()));
      case "child" -> Workflow.newUntypedChildWorkflowStub(name).execute(Void.class);
      case "onUpdate" -> onUpdate(body);
      case "patch" -> interpret(Workflow.getVersion(name, Workflow.DEFAULT_VERSION, 1) == 1 ? body : operation.get("old"));
      case "deprecatePatch" -> Workflow.getVersion(name, 1, 1);
      case "log" -> Workflow.getLogger(Program.class).warn("the order goes on");
      case "bug" -> throw new NullPointerException("the order has no address");
      case "fail" -> throw ApplicationFailure.newFailure("the order is refused", "Refused");
      default -> throw new UnsupportedOperationException(operation.toString());
    }
  }

  private void receive(String name, Object handler) {
    Workflow.registerListener(handler);
    Workflow.await(() -> signals.contains(name));
  }

  private Object typedHandler(String name, String kind) {
    return switch (name + " " + kind) {
      case "approve text" -> new Approve() { public void approve(String by) { signals.add(name); } };
      case "approve number" -> new ApproveNumber() { public void approve(int by) { signals.add(name); } };
      case "approved text" -> new Approved() { public void approved(String by) { signals.add(name); } };
      case "finish text" -> new Finish() { public void finish(String by) { signals.add(name); } };
      default -> throw new UnsupportedOperationException(name + " " + kind);
    };
  }

  private void parallel(JsonNode body) {
    var branches = new ArrayList<Promise<Void>>();
    body.forEach(operation -> branches.add(Async.procedure(() -> perform(operation))));
    Promise.allOf(branches).get();
  }

  private void onUpdate(JsonNode body) {
    DynamicUpdateHandler handler = (name, arguments) -> {
      interpret(body);
      return null;
    };
    Workflow.registerListener(handler);
  }
}
