package samples.harness;

/** The colours of the demo's lines. */
enum Colour {
  PLAIN(0), BOLD(1), DIM(2), RED(31), GREEN(32), YELLOW(33), CYAN(36);

  private final int code;

  Colour(int code) {
    this.code = code;
  }

  /** The text in this colour, if the terminal shows colours. */
  String paint(String text) {
    return System.console() == null || System.getenv("NO_COLOR") != null ? text : "\033[" + code + "m" + text + "\033[0m";
  }
}
