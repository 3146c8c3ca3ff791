package samples;

import io.temporal.client.WorkflowClient;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import samples.harness.Options;
import samples.harness.Printer;
import samples.harness.Sample;
import samples.payment.PaymentDemo;
import samples.saga.SagaDemo;

/** Runs the samples against a server, shows their progress, and fails if a check fails. */
public final class Demo {
  private static final List<Sample> SAMPLES = List.of(
      new Sample("payment", "the worker dies between charge and update", PaymentDemo::play),
      new Sample("saga", "undoes a trip in reverse order, although its worker dies", SagaDemo::play));

  private Demo() {}

  public static void main(String[] args) throws IOException {
    List<String> names = SAMPLES.stream().map(Sample::name).toList();
    Options options = new Options(args, Map.of("only", String.join(",", names)), List.of("quiet"));
    List<String> wanted = List.of(options.get("only").split(",", -1));
    for (String name : wanted) {
      if (!names.contains(name)) {
        Options.refuse("no such sample in Java: " + name + " (choose from " + String.join(", ", names) + ")");
      }
    }

    System.out.println("Samples in Java, server " + options.get("address") + ", namespace " + options.get("namespace"));
    WorkflowClient client = options.connect();
    List<Sample.Result> results = new ArrayList<>();
    for (Sample sample : SAMPLES) {
      if (wanted.contains(sample.name())) {
        results.add(sample.run(client, options.has("quiet")));
      }
    }
    Printer.summary(results);
    System.exit(results.stream().allMatch(Sample.Result::passed) ? 0 : 1);
  }
}
