package steadfast;

import static org.junit.jupiter.api.Assertions.assertTrue;

import io.grpc.StatusRuntimeException;
import java.time.Duration;
import java.time.Instant;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.function.BooleanSupplier;
import java.util.function.Supplier;
import java.util.regex.Pattern;

/** Assertions that wait for a condition, or look for key words. */
final class Checks {
  /** The longest wait is for the server to give up a silent worker, which takes 90 seconds. */
  private static final Duration PATIENCE = Duration.ofSeconds(150);

  private Checks() {}

  /** Repeats a probe until it fails no assertion and the server refuses none of its calls. Returns its result. */
  static <T> T eventually(Supplier<T> probe) {
    Instant deadline = Instant.now().plus(PATIENCE);
    for (long pause = 20; ; pause = Math.min(2 * pause, 1000)) {
      try {
        return probe.get();
      } catch (AssertionError | StatusRuntimeException e) {
        if (Instant.now().isAfter(deadline)) {
          throw e;
        }
      }
      LockSupport.parkNanos(TimeUnit.MILLISECONDS.toNanos(pause));
    }
  }

  static void until(String what, BooleanSupplier condition) {
    eventually(() -> {
      assertTrue(condition.getAsBoolean(), "waited in vain until " + what);
      return null;
    });
  }

  /** Asserts that each of the regular expressions occurs in the text. Returns the text. */
  static String assertHas(String text, String... patterns) {
    for (String pattern : patterns) {
      assertTrue(Pattern.compile(pattern).matcher(text).find(), () -> "no /" + pattern + "/ in: " + text);
    }
    return text;
  }
}
