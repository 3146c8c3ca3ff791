package steadfast;

import static steadfast.Checks.eventually;

import com.google.protobuf.util.Durations;
import io.temporal.api.workflowservice.v1.CountWorkflowExecutionsRequest;
import io.temporal.api.workflowservice.v1.CountWorkflowExecutionsResponse;
import io.temporal.api.workflowservice.v1.RegisterNamespaceRequest;
import io.temporal.client.WorkflowStub;
import io.temporal.serviceclient.WorkflowServiceStubs;
import io.temporal.serviceclient.WorkflowServiceStubsOptions;
import java.nio.file.Path;
import java.time.Duration;
import java.util.UUID;
import java.util.function.Consumer;

/** A namespace of a server, and a connection to it. */
record Namespace(WorkflowServiceStubs service, String name) {
  static final String ADDRESS = System.getenv("STEADFAST_ADDRESS");
  private static final WorkflowServiceStubs SHARED_SERVER = connect(ADDRESS, options -> { });

  /** The namespace that most tests of a run use. */
  static final Namespace SHARED = create();

  /** A new namespace on the shared server. */
  static Namespace create() {
    String name = "java-" + UUID.randomUUID();
    var request = RegisterNamespaceRequest.newBuilder().setNamespace(name);
    SHARED_SERVER.blockingStub().registerNamespace(request.setWorkflowExecutionRetentionPeriod(Durations.fromDays(1)).build());
    var namespace = new Namespace(SHARED_SERVER, name);
    eventually(() -> namespace.count(""));
    return namespace;
  }

  static WorkflowServiceStubs connect(String address, Consumer<WorkflowServiceStubsOptions.Builder> settings) {
    var options = WorkflowServiceStubsOptions.newBuilder().setTarget(address).setRpcTimeout(Duration.ofSeconds(30));
    settings.accept(options.setRpcQueryTimeout(Duration.ofSeconds(30)));
    return WorkflowServiceStubs.newServiceStubs(options.build());
  }

  CountWorkflowExecutionsResponse count(String query) {
    var request = CountWorkflowExecutionsRequest.newBuilder().setNamespace(name).setQuery(query);
    return service.blockingStub().countWorkflowExecutions(request.build());
  }

  /** What `steadfast why` prints. */
  String why(WorkflowStub workflow) {
    String arguments = "why --address %s --namespace %s %s".formatted(service.getOptions().getTarget(), name, Scene.id(workflow));
    return Programs.run(Path.of("."), Programs.STEADFAST, arguments);
  }

  static String firstSentence(String answer) {
    return answer.lines().findFirst().orElseThrow();
  }
}
