package hello;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.temporal.client.WorkflowClient;
import io.temporal.client.WorkflowOptions;
import io.temporal.worker.Worker;
import io.temporal.worker.WorkerFactory;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.CopyOnWriteArrayList;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

final class GreetTest {
  @Test
  @Timeout(120)
  void saysHelloAndGoodbye() {
    List<String> said = new CopyOnWriteArrayList<>();
    String taskQueue = "test-" + UUID.randomUUID();
    WorkflowClient client = Settings.connect();
    WorkerFactory factory = WorkerFactory.newInstance(client);
    Worker worker = factory.newWorker(taskQueue);
    worker.registerWorkflowImplementationTypes(GreetImpl.class);
    worker.registerActivitiesImplementations((Activities) said::add);
    factory.start();
    try {
      Greet workflow = client.newWorkflowStub(Greet.class, WorkflowOptions.newBuilder().setTaskQueue(taskQueue).build());
      assertEquals("Greeted Grace", workflow.greet("Grace"));
      assertEquals(List.of("Hello, Grace!", "Goodbye, Grace!"), said);
    } finally {
      factory.shutdownNow();
    }
  }
}
