package samples.harness;

import io.temporal.client.WorkflowClient;
import java.io.IOException;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;

/** A story that the demo can run. */
public record Sample(String name, String title, Consumer<Stage> demo) {
  /** A sample that takes longer has failed. */
  private static final int LIMIT_SECONDS = 60;

  /** A sample's row in the summary, and its failures. */
  public record Result(String name, int checks, long retries, int kills, String seconds, List<String> failures) {
    public boolean passed() {
      return failures.isEmpty();
    }
  }

  /** Runs the sample in a new outside world, and cleans up after it, also after Ctrl-C. */
  public Result run(WorkflowClient client, boolean quiet) throws IOException {
    if (!quiet) {
      System.out.println("\n" + Colour.BOLD.paint(name) + ": " + title);
    }
    Stage stage = new Stage(name, client, new Printer(quiet));
    Thread onCtrlC = new Thread(stage::abort);
    Runtime.getRuntime().addShutdownHook(onCtrlC);
    try {
      CompletableFuture.runAsync(() -> demo.accept(stage)).orTimeout(LIMIT_SECONDS, TimeUnit.SECONDS).join();
    } catch (CompletionException e) {
      stage.check("the sample runs to its end", false, e.getCause().toString());
    }
    Result result = stage.finish();
    Runtime.getRuntime().removeShutdownHook(onCtrlC);
    return result;
  }
}
