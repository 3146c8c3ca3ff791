package steadfast;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static steadfast.Checks.eventually;

import io.temporal.api.workflowservice.v1.SetWorkerDeploymentCurrentVersionRequest;
import io.temporal.client.WorkflowStub;
import io.temporal.common.VersioningBehavior;
import io.temporal.common.WorkerDeploymentVersion;
import io.temporal.worker.WorkerDeploymentOptions;
import io.temporal.workflow.CompletablePromise;
import io.temporal.workflow.DynamicQueryHandler;
import io.temporal.workflow.DynamicSignalHandler;
import io.temporal.workflow.Workflow;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class DeploymentsTest {
  @AutoClose
  private final Scene scene = new Scene();

  @ParameterizedTest
  @CsvSource({"PINNED, old", "AUTO_UPGRADE, new"})
  void afterANewBuildBecomesCurrentQueriesAndTasksGoToTheSameBuild(VersioningBehavior behavior, String build) {
    deploy("old", behavior);
    WorkflowStub workflow = scene.start("Script", "");
    scene.awaitTasks(workflow, 1);
    assertEquals("old", workflow.query("build", String.class));
    deploy("new", behavior);
    assertEquals("new", buildOfANewWorkflow());
    assertEquals(build, workflow.query("build", String.class));
    workflow.signal("finish");
    assertEquals(build, workflow.getResult(String.class));
  }

  private String buildOfANewWorkflow() {
    WorkflowStub workflow = scene.start("Script", "");
    workflow.signal("finish");
    return workflow.getResult(String.class);
  }

  /** Starts a worker whose workflow answers with the name of the build, and makes this build the current one. */
  private void deploy(String build, VersioningBehavior behavior) {
    scene.workerOptions.setDeploymentOptions(WorkerDeploymentOptions.newBuilder().setUseVersioning(true)
        .setVersion(new WorkerDeploymentVersion(scene.queue, build)).setDefaultVersioningBehavior(behavior).build());
    scene.worker((Script) input -> {
      CompletablePromise<String> result = Workflow.newPromise();
      Workflow.registerListener((DynamicQueryHandler) (name, arguments) -> build);
      Workflow.registerListener((DynamicSignalHandler) (name, arguments) -> result.complete(build));
      return result.get();
    });
    var request = SetWorkerDeploymentCurrentVersionRequest.newBuilder()
        .setNamespace(scene.namespace.name()).setDeploymentName(scene.queue).setBuildId(build).build();
    eventually(() -> scene.namespace.service().blockingStub().setWorkerDeploymentCurrentVersion(request));
  }
}
