package samples.outside;

import com.fasterxml.jackson.databind.ObjectMapper;
import io.temporal.activity.Activity;
import io.temporal.activity.ActivityInfo;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.FileAlreadyExistsException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.List;
import java.util.concurrent.Semaphore;

/**
 * The world outside of the workflows: a payment provider, an airline, a hotel.
 *
 * <p>It is a folder of plain files. They remain when a worker is killed, so the demo can check what really happened and
 * need not trust the workflows.
 */
public record OutsideWorld(Path folder) {
  private static final ObjectMapper JSON = new ObjectMapper();

  /** A request that an activity has made. */
  public record Call(String activity, String subject, int attempt, String text) {}

  /** The world in the folder that SAMPLES_WORLD names. */
  public static OutsideWorld fromEnvironment() {
    Path usual = Path.of(System.getProperty("java.io.tmpdir"), "steadfast-samples");
    return new OutsideWorld(Path.of(System.getenv().getOrDefault("SAMPLES_WORLD", usual.toString())));
  }

  /** Adds a request to the log of all requests, and prints it as the worker's progress. */
  public void note(String subject, String text) {
    ActivityInfo info = Activity.getExecutionContext().getInfo();
    Call call = new Call(info.getActivityType(), subject, info.getAttempt(), text);
    try {
      Files.createDirectories(folder);
      Files.writeString(log(), JSON.writeValueAsString(call) + "\n", StandardOpenOption.CREATE, StandardOpenOption.APPEND);
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
    System.out.println(call.activity() + " " + subject + ", attempt " + call.attempt() + ": " + text);
  }

  /** All requests so far, in order. */
  public List<Call> calls() {
    try {
      return Files.exists(log()) ? JSON.readerFor(Call.class).<Call>readValues(log().toFile()).readAll() : List.of();
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  /**
   * Carries out an effect once for each key. Returns true if it happened now, false if it had happened before.
   *
   * <p>The idempotency keys of real providers do the same. The file is created exclusively, so of two callers at the
   * same time only one is the first.
   */
  public boolean once(String key) {
    try {
      Files.createFile(Files.createDirectories(folder.resolve("effects")).resolve(key));
      return true;
    } catch (FileAlreadyExistsException e) {
      return false;
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  /** Whether the effect with this key has happened. */
  public boolean done(String key) {
    return Files.exists(folder.resolve("effects").resolve(key));
  }

  /**
   * Prints a message and waits for ever if SAMPLES_HOLD_AT contains this point. The demo then kills the process with
   * SIGKILL. So the simulated crash always comes at the same point.
   */
  public void hold(String point) {
    if (List.of(System.getenv().getOrDefault("SAMPLES_HOLD_AT", "").split(",")).contains(point)) {
      System.out.println("holding at " + point);
      new Semaphore(0).acquireUninterruptibly();
    }
  }

  private Path log() {
    return folder.resolve("calls.jsonl");
  }
}
