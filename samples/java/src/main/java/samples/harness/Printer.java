package samples.harness;

import java.util.List;
import java.util.Locale;

/** Prints the progress of a sample: one line for each event, with the seconds since it began. */
public final class Printer {
  private static final String ROW = "%-7s  %-6s  %-6s  %-7s  %-6s  %s%n";

  private final long began = System.nanoTime();
  private final boolean quiet;

  Printer(boolean quiet) {
    this.quiet = quiet;
  }

  /** Prints a table of the results, and their failures. */
  public static void summary(List<Sample.Result> results) {
    System.out.printf("%n" + ROW, "sample", "result", "checks", "retried", "killed", "time");
    for (Sample.Result r : results) {
      System.out.printf(ROW, r.name(), r.passed() ? "passed" : "FAILED", r.checks(), r.retries(), r.kills(), r.seconds() + " s");
    }
    for (Sample.Result r : results) {
      r.failures().forEach(failure -> System.out.println(Colour.RED.paint(r.name() + ": " + failure)));
    }
    long passed = results.stream().filter(Sample.Result::passed).count();
    System.out.printf("%n%s passed, %s failed%n", passed, results.size() - passed);
  }

  String seconds() {
    return String.format(Locale.ROOT, "%.1f", (System.nanoTime() - began) / 1e9);
  }

  void line(String who, String text, Colour colour) {
    if (!quiet) {
      System.out.println(Colour.DIM.paint("%6ss".formatted(seconds())) + "  " + colour.paint("%-9s %s".formatted(who, text)));
    }
  }
}
