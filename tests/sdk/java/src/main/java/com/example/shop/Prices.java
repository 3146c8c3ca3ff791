package com.example.shop;

import java.io.IOException;

/** A helper of workflow code. */
final class Prices {
  private Prices() {}

  static int perItem(int total, int items) {
    return total / items; // blame: helper-class
  }

  static String read(String file) throws IOException {
    throw new IOException("cannot read " + file); // blame: workflow-wrap
  }
}
