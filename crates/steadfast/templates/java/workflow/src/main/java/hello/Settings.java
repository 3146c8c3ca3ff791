package hello;

import io.temporal.client.WorkflowClient;
import io.temporal.client.WorkflowClientOptions;
import io.temporal.serviceclient.WorkflowServiceStubs;
import io.temporal.serviceclient.WorkflowServiceStubsOptions;
import java.time.Duration;

final class Settings {
  static final String TASK_QUEUE = "greetings";

  private Settings() {}

  /** Reads TEMPORAL_ADDRESS, TEMPORAL_NAMESPACE, TEMPORAL_API_KEY and TEMPORAL_TLS. */
  static WorkflowClient connect() {
    String key = variable("TEMPORAL_API_KEY", "");
    var server = WorkflowServiceStubsOptions.newBuilder().setTarget(variable("TEMPORAL_ADDRESS", "127.0.0.1:7233"));
    // Leaves a silent node of a cluster after 12 seconds, not after 45. gRPC allows no shorter time than 10.
    server.setKeepAliveTime(Duration.ofSeconds(10)).setKeepAliveTimeout(Duration.ofSeconds(2));
    if (!key.isEmpty()) {
      server.addApiKey(() -> key);
    }
    server.setEnableHttps(Boolean.parseBoolean(variable("TEMPORAL_TLS", String.valueOf(!key.isEmpty()))));
    var client = WorkflowClientOptions.newBuilder().setNamespace(variable("TEMPORAL_NAMESPACE", "default"));
    return WorkflowClient.newInstance(WorkflowServiceStubs.newServiceStubs(server.build()), client.build());
  }

  private static String variable(String name, String fallback) {
    String value = System.getenv(name);
    return value == null || value.isEmpty() ? fallback : value;
  }
}
