package hello;

import io.temporal.client.WorkflowClient;
import io.temporal.client.WorkflowClientOptions;
import io.temporal.serviceclient.WorkflowServiceStubs;
import io.temporal.serviceclient.WorkflowServiceStubsOptions;
import java.time.Duration;

final class Settings {
  static final String TASK_QUEUE = "greetings-java";

  private Settings() {}

  /** Reads STEADFAST_ADDRESS, STEADFAST_NAMESPACE, STEADFAST_API_KEY and TEMPORAL_TLS. Temporal's names come first. */
  static WorkflowClient connect() {
    String key = setting("API_KEY", "");
    var server = WorkflowServiceStubsOptions.newBuilder().setTarget(setting("ADDRESS", "127.0.0.1:7233"));
    // Leaves a silent node of a cluster after 12 seconds, not after 45. gRPC allows no shorter time than 10.
    server.setKeepAliveTime(Duration.ofSeconds(10)).setKeepAliveTimeout(Duration.ofSeconds(2));
    if (!key.isEmpty()) {
      server.addApiKey(() -> key);
    }
    server.setEnableHttps(Boolean.parseBoolean(variable("TEMPORAL_TLS", String.valueOf(!key.isEmpty()))));
    var client = WorkflowClientOptions.newBuilder().setNamespace(setting("NAMESPACE", "default"));
    return WorkflowClient.newInstance(WorkflowServiceStubs.newServiceStubs(server.build()), client.build());
  }

  private static String setting(String name, String fallback) {
    return variable("TEMPORAL_" + name, variable("STEADFAST_" + name, fallback));
  }

  private static String variable(String name, String fallback) {
    String value = System.getenv(name);
    return value == null || value.isEmpty() ? fallback : value;
  }
}
