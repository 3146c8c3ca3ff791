package shop;

import com.fasterxml.jackson.databind.JsonNode;
import io.temporal.activity.ActivityOptions;
import io.temporal.activity.LocalActivityOptions;
import io.temporal.failure.ApplicationFailure;
import io.temporal.workflow.Async;
import io.temporal.workflow.DynamicSignalHandler;
import io.temporal.workflow.DynamicUpdateHandler;
import io.temporal.workflow.Promise;
import io.temporal.workflow.Workflow;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.Set;
import java.util.stream.IntStream;

/** The code of all workflow types. */
public class Program {
  private final Set<String> signals = new HashSet<>();

  protected void begin() {
    Workflow.registerListener((DynamicSignalHandler) (name, arguments) -> signals.add(name));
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
      case "signal" -> Workflow.await(() -> signals.contains(name));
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
