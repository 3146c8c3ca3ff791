package samples.harness;

import io.temporal.client.WorkflowClient;
import io.temporal.client.WorkflowClientOptions;
import io.temporal.serviceclient.WorkflowServiceStubs;
import io.temporal.serviceclient.WorkflowServiceStubsOptions;
import java.time.Duration;
import java.util.HashMap;
import java.util.HashSet;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.Set;

/** A program's command line, and the server that its options --address and --namespace name. */
public final class Options {
  private final Map<String, String> values = new HashMap<>(Map.of("address", "127.0.0.1:7233", "namespace", "default"));
  private final Set<String> flags = new HashSet<>();

  /** Reads the arguments. The program has further options with these defaults, and these flags without a value. */
  public Options(String[] args, Map<String, String> defaults, List<String> knownFlags) {
    values.putAll(defaults);
    for (Iterator<String> rest = List.of(args).iterator(); rest.hasNext();) {
      String arg = rest.next();
      String[] parts = arg.split("=", 2);
      String name = arg.startsWith("--") ? parts[0].substring(2) : "";
      if (knownFlags.contains(name) && parts.length == 1) {
        flags.add(name);
      } else if (!values.containsKey(name)) {
        refuse("no such option: " + arg);
      } else if (parts.length == 1 && !rest.hasNext()) {
        refuse(arg + " needs a value");
      } else {
        values.put(name, parts.length == 2 ? parts[1] : rest.next());
      }
    }
  }

  /** Ends the program because its command line is wrong. */
  public static void refuse(String reason) {
    System.err.println(reason);
    System.exit(2);
  }

  public String get(String name) {
    return values.get(name);
  }

  public boolean has(String flag) {
    return flags.contains(flag);
  }

  /** Tries to connect for half a minute, because the server may still be starting. Then it ends the program. */
  public WorkflowClient connect() {
    var server = WorkflowServiceStubsOptions.newBuilder().setTarget(get("address"));
    // Leaves a silent node of a cluster after 12 seconds, not after 45. gRPC allows no shorter time than 10.
    server.setKeepAliveTime(Duration.ofSeconds(10)).setKeepAliveTimeout(Duration.ofSeconds(2));
    WorkflowServiceStubs service = null;
    try {
      service = WorkflowServiceStubs.newConnectedServiceStubs(server.build(), Duration.ofSeconds(30));
    } catch (RuntimeException e) {
      System.err.println("cannot connect to " + get("address") + ": " + e.getMessage());
      System.exit(1);
    }
    return WorkflowClient.newInstance(service, WorkflowClientOptions.newBuilder().setNamespace(get("namespace")).build());
  }
}
