package steadfast;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.stream.Stream;

/** Runs programs, such as the command line of Steadfast. */
final class Programs {
  static final String STEADFAST = System.getenv("STEADFAST_BINARY");

  private Programs() {}

  /** Runs a program in a folder, asserts that it succeeds, and returns its output. No argument may have a space. */
  static String run(Path folder, String program, String arguments) {
    try {
      Process process = command(folder, program, arguments).start();
      String output = new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
      assertEquals(0, process.onExit().join().exitValue(), output);
      return output;
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  static ProcessBuilder command(Path folder, String program, String arguments) {
    var words = Stream.concat(Stream.of(program), Stream.of(arguments.split(" +"))).toList();
    var builder = new ProcessBuilder(words).directory(folder.toFile()).redirectErrorStream(true);
    builder.environment().keySet().removeIf(name -> name.startsWith("STEADFAST_") || name.startsWith("TEMPORAL_"));
    return builder;
  }
}
