package steadfast;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static steadfast.Checks.assertHas;
import static steadfast.Checks.eventually;
import static steadfast.Checks.until;

import io.grpc.Attributes;
import io.grpc.ClientTransportFilter;
import io.temporal.api.workflow.v1.PendingActivityInfo;
import io.temporal.client.WorkflowStub;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Workers that are busy, and workers that are gone. The server is the test's own, so that no balancer hides connections. */
class PresenceTest {
  @AutoClose
  private final OwnServer server;

  @AutoClose
  private final Scene orders;

  PresenceTest(@TempDir Path folder) {
    server = OwnServer.dev(folder, "--in-memory");
    orders = new Scene(server.connect(options -> { }));
  }

  @ParameterizedTest(name = "with a worker heartbeat every {0} s")
  @ValueSource(ints = {1, 60})
  void aFullWorkerIsPresentAfterItHasReplacedItsConnection(int heartbeatSeconds) throws InterruptedException {
    Connections connections = new Connections();
    Namespace reconnecting = server.connect(options -> options.setGrpcReconnectFrequency(Duration.ofSeconds(3))
        .setChannelInitializer(channel -> channel.addTransportFilter(connections)));
    try (Scene reports = new Scene(reconnecting)) {
      WorkflowStub runs = occupy(orders, reports, heartbeatSeconds);
      WorkflowStub waits = orders.start("Script", "");
      orders.awaitTasks(waits, 1);
      int opened = connections.opened.get();
      until("the connection of the last poll is closed", () -> connections.closed.get() >= opened);
      // When the server has given up a worker that fell silent later, it has had the time to give up this one.
      loseAWorker();
      assertHas(why(waits), "free worker");
      assertHas(why(runs), "Perform", "running|runs|works");
      assertEquals(0, orders.count("SteadfastStuck = true"));
    }
  }

  @Test
  void aKilledWorkerIsGoneAndTheAdviceWarnsOfASecondRun() throws IOException {
    Process worker = HangingWorker.start(server.address(), "reports");
    orders.activityOptions.setTaskQueue("reports");
    WorkflowStub order = orders.worker((Script) Step::call).start("Script", "");
    until("the activity runs", () -> order.describe().getRawDescription().getPendingActivitiesList().stream()
        .anyMatch(PendingActivityInfo::hasLastStartedTime));
    worker.destroyForcibly();
    eventually(() -> assertHas(why(order), "Perform", worker.pid() + "@", "not been seen"));
    assertHas(orders.namespace.why(order), "twice");
  }

  @Test
  void noWorkerHasEverPolledTheTaskQueue() {
    WorkflowStub order = orders.start("Script", "");
    eventually(() -> assertHas(why(order), "No worker", orders.queue));
  }

  @Test
  void theOnlyWorkerHasShutDown() {
    WorkflowStub counter = orders.worker(Counter.Impl.class).start("Counter");
    orders.awaitTasks(counter, 1);
    orders.stopWorkers();
    counter.signal("finish");
    eventually(() -> assertHas(why(counter), "No worker", orders.queue));
  }

  @Test
  void theWorkerHasWorkflowsButNoActivities() {
    WorkflowStub order = orders.worker((Script) Step::call).start("Script", "");
    eventually(() -> assertHas(why(order), "No worker", "activit", orders.queue));
  }

  /** Closes the connection of a full worker for good, and waits until the server has given the worker up. */
  private void loseAWorker() throws InterruptedException {
    try (Scene workflows = new Scene(orders.namespace); Scene reports = new Scene(server.connect(options -> { }))) {
      WorkflowStub lost = occupy(workflows, reports, 1);
      reports.namespace.service().shutdownNow();
      eventually(() -> assertHas(why(lost), "Perform", "worker-0@" + reports.queue, "not been seen"));
      until("it is stuck", () -> workflows.count("SteadfastStuck = true") == 1);
    }
  }

  /** Starts a worker with only activities and one slot, and a workflow whose activity takes the slot for ever. */
  private static WorkflowStub occupy(Scene workflows, Scene reports, int heartbeatSeconds) throws InterruptedException {
    var started = new CountDownLatch(1);
    reports.workerOptions.setMaxConcurrentActivityExecutionSize(1);
    reports.clientOptions.setWorkerHeartbeatInterval(Duration.ofSeconds(heartbeatSeconds));
    reports.worker((Step) input -> {
      started.countDown();
      return Step.hang();
    });
    workflows.activityOptions.setTaskQueue(reports.queue);
    WorkflowStub workflow = workflows.worker((Script) Step::call).start("Script", "");
    started.await();
    return workflow;
  }

  private static final class Connections extends ClientTransportFilter {
    final AtomicInteger opened = new AtomicInteger();
    final AtomicInteger closed = new AtomicInteger();

    @Override
    public Attributes transportReady(Attributes attributes) {
      opened.incrementAndGet();
      return attributes;
    }

    @Override
    public void transportTerminated(Attributes attributes) {
      closed.incrementAndGet();
    }
  }

  private String why(WorkflowStub workflow) {
    return Namespace.firstSentence(orders.namespace.why(workflow));
  }
}
