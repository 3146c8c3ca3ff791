package samples.harness;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Consumer;

/** A worker in its own process, so that the demo can kill it, as a power failure would. */
public final class WorkerProcess {
  private final String identity;
  private final Process process;
  private final Map<String, CompletableFuture<Void>> lines = new ConcurrentHashMap<>();
  private final CompletableFuture<Void> ended;

  WorkerProcess(String identity, List<String> options, Map<String, String> env, Consumer<String> onLine) {
    // With only its first compiler, the JVM starts faster.
    ProcessBuilder builder = new ProcessBuilder(Path.of(System.getProperty("java.home"), "bin", "java").toString(),
        "-XX:TieredStopAtLevel=1", "-cp", System.getProperty("java.class.path"), "samples.SamplesWorker");
    builder.command().addAll(options);
    builder.environment().putAll(env);
    try {
      this.process = builder.redirectError(ProcessBuilder.Redirect.INHERIT).start();
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
    this.identity = identity;
    this.ended = CompletableFuture.runAsync(
        () -> process.inputReader().lines().forEach(onLine.andThen(line -> seen(line).complete(null))),
        reader -> new Thread(reader).start());
  }

  public String identity() {
    return identity;
  }

  /** Waits until the worker has printed this line. Fails if the worker ends first. */
  public void printed(String line) {
    CompletableFuture.anyOf(seen(line), ended).join();
    if (!seen(line).isDone()) {
      throw new IllegalStateException(identity + " ended before it printed \"" + line + "\"");
    }
  }

  long pid() {
    return process.pid();
  }

  void kill() {
    // Process.destroyForcibly would also close the output, of which the last lines may still be unread.
    process.toHandle().destroyForcibly();
    ended.join();
  }

  private CompletableFuture<Void> seen(String line) {
    return lines.computeIfAbsent(line, key -> new CompletableFuture<>());
  }
}
