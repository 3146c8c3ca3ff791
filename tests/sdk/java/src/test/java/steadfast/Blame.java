package steadfast;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/** A line of the shop that ends with the comment `blame: NAME`, and its method. */
record Blame(String file, String method, int line) {
  private static final Pattern METHOD = Pattern.compile("^ +(?:(?:public|private|static|void|int|String) )+(\\w+)\\(.*\\{$");

  static Blame of(String name) {
    try (Stream<Path> files = Files.list(Path.of("src/main/java/com/example/shop"))) {
      for (Path file : files.toList()) {
        String method = null;
        List<String> lines = Files.readAllLines(file);
        for (int index = 0; index < lines.size(); index++) {
          Matcher declaration = METHOD.matcher(lines.get(index));
          method = declaration.find() ? declaration.group(1) : method;
          if (lines.get(index).endsWith("// blame: " + name)) {
            return new Blame(file.getFileName().toString(), method, index + 1);
          }
        }
      }
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
    throw new IllegalArgumentException("no line of the shop has the comment `blame: " + name + "`");
  }

  @Override
  public String toString() {
    return "%s, line %d of %s".formatted(method, line, file);
  }
}
