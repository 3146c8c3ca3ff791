package steadfast;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static steadfast.Checks.until;

import com.example.shop.Bugs;
import io.grpc.Status;
import io.grpc.StatusRuntimeException;
import io.grpc.netty.shaded.io.grpc.netty.GrpcSslContexts;
import io.grpc.netty.shaded.io.netty.handler.ssl.SslContext;
import io.grpc.netty.shaded.io.netty.handler.ssl.SslContextBuilder;
import io.temporal.activity.Activity;
import io.temporal.api.namespace.v1.UpdateNamespaceInfo;
import io.temporal.api.taskqueue.v1.TaskQueue;
import io.temporal.api.workflowservice.v1.PollWorkflowTaskQueueRequest;
import io.temporal.api.workflowservice.v1.UpdateNamespaceRequest;
import io.temporal.client.WorkflowStub;
import io.temporal.workflow.Async;
import io.temporal.workflow.Promise;
import io.temporal.workflow.Workflow;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** A server with TLS and API keys. */
class AccessTest {
  private static final String ADMIN_KEY = "key-of-the-admin-0123456789";
  private static final String TLS = "--tls-cert-file server.pem --tls-key-file server.key";

  @TempDir
  private static Path folder;

  private static OwnServer server;

  @BeforeAll
  static void start() {
    String signed = "-CA ca.pem -CAkey ca.key -addext basicConstraints=CA:FALSE";
    certificate("ca", "");
    certificate("server", signed + " -addext subjectAltName=IP:127.0.0.1");
    certificate("worker", signed);
    server = OwnServer.dev(folder, TLS + " --in-memory --auth --admin-key " + ADMIN_KEY + OwnServer.WORKER_COMMANDS);
  }

  @AfterAll
  static void stop() {
    server.close();
  }

  @ParameterizedTest
  @CsvSource({"read, describe list", "worker, poll", "write, describe list poll start", "admin, describe list poll start change"})
  void eachRoleMayDoItsPartAndNoMore(String role, String allowed) {
    try (Scene admin = new Scene(connect(ADMIN_KEY, new Calls())); Scene scene = new Scene(connect(key(role), new Calls()))) {
      var service = scene.namespace.service().blockingStub();
      String id = Scene.id(admin.start("Counter"));
      var queue = TaskQueue.newBuilder().setName(admin.queue);
      var poll = PollWorkflowTaskQueueRequest.newBuilder().setNamespace("default").setTaskQueue(queue).build();
      var change = UpdateNamespaceRequest.newBuilder().setNamespace("default")
          .setUpdateInfo(UpdateNamespaceInfo.newBuilder().setDescription("the shop")).build();
      Map<String, Runnable> calls = Map.of(
          "describe", () -> scene.client.newUntypedWorkflowStub(id).describe(),
          "list", () -> scene.client.listExecutions("").count(),
          "poll", () -> service.pollWorkflowTaskQueue(poll),
          "start", () -> scene.start("Counter"),
          "change", () -> service.updateNamespace(change));
      calls.forEach((name, call) -> assertEquals(allowed.contains(name), isAllowed(call), name));
    }
  }

  @Test
  void aWrongKeyIsRefused() {
    assertFalse(isAllowed(() -> connect("steadfast_wrong", new Calls()).count("")));
  }

  @Test
  void theRoleWorkerIsEnoughForEveryCallOfAWorker() {
    Calls calls = new Calls();
    try (Scene workers = new Scene(connect(key("worker"), calls)); Scene shop = new Scene(connect(key("write"), new Calls()))) {
      workers.clientOptions.setWorkerHeartbeatInterval(Duration.ofSeconds(1));
      workers.workerOptions.setDisableEagerExecution(true).setMaxTaskQueueActivitiesPerSecond(100);
      workers.worker((Script) AccessTest::useEverything, (Step) AccessTest::failOnce, Counter.Impl.class, Bugs.EmptyCart.class);
      var options = shop.options().setTaskQueue(workers.queue);
      assertEquals("done", shop.client.newWorkflowStub(Script.class, options.build()).run("first run"));

      WorkflowStub counter = shop.client.newUntypedWorkflowStub("Counter", options.setWorkflowId("counter").build());
      counter.start();
      counter.update("add", Integer.class, 1);
      assertEquals("total 1", counter.query("state", String.class));
      shop.client.newUntypedWorkflowStub("Order", options.setWorkflowId("bug").build()).start(Situation.CART);
      var expected = List.of("RespondWorkflowTaskFailed", "RecordActivityTaskHeartbeat", "RecordWorkerHeartbeat");
      until("the worker has called " + expected, () -> calls.answered.containsAll(expected) || !calls.refused.isEmpty());
      workers.stopWorkers();
      assertEquals(Set.of(), calls.refused);
      assertTrue(calls.answered.contains("ShutdownWorker"), calls.answered::toString);
    }
  }

  @Test
  void aWorkerUsesMutualTls(@TempDir Path own) {
    String flags = "--in-memory --tls-cert-file %1$s/server.pem --tls-key-file %1$s/server.key --tls-client-ca-file %1$s/ca.pem";
    var withCertificate = tls().keyManager(folder.resolve("worker.pem").toFile(), folder.resolve("worker.key").toFile());
    try (OwnServer mutual = OwnServer.dev(own, flags.formatted(folder));
        Scene scene = new Scene(mutual.connect(options -> options.setSslContext(build(withCertificate))))) {
      assertEquals("hello", scene.script(Step::call, input -> input).run("hello"));
      Namespace stranger = mutual.connect(options -> options.setSslContext(build(tls())));
      assertThrows(StatusRuntimeException.class, () -> stranger.count(""));
    }
  }

  private static String useEverything(String input) {
    if (input.equals("first run")) {
      Counter child = Workflow.newChildWorkflowStub(Counter.class);
      Promise<Integer> total = Async.function(child::count);
      Workflow.newExternalWorkflowStub(Counter.class, Workflow.getWorkflowExecution(child).get()).finish();
      total.get();
      Workflow.continueAsNew("done");
    }
    return Step.call(input);
  }

  private static String failOnce(String input) {
    Activity.getExecutionContext().heartbeat(input);
    if (Activity.getExecutionContext().getInfo().getAttempt() == 1) {
      throw new IllegalStateException("try again");
    }
    return input;
  }

  private static boolean isAllowed(Runnable call) {
    try {
      call.run();
      return true;
    } catch (RuntimeException e) {
      assertEquals(Status.Code.PERMISSION_DENIED, Status.fromThrowable(e).getCode(), e::toString);
      return false;
    }
  }

  private static String key(String role) {
    String arguments = "access create-key key-%s --role default:%s --address %s --tls-ca-path ca.pem --api-key %s";
    return Programs.run(folder, Programs.STEADFAST, arguments.formatted(UUID.randomUUID(), role, server.address(), ADMIN_KEY))
        .lines().filter(line -> line.startsWith("steadfast_")).findFirst().orElseThrow();
  }

  private static Namespace connect(String key, Calls calls) {
    return server.connect(options -> options.setSslContext(build(tls())).addApiKey(() -> key).addGrpcClientInterceptor(calls));
  }

  private static SslContextBuilder tls() {
    return GrpcSslContexts.forClient().trustManager(folder.resolve("ca.pem").toFile());
  }

  private static SslContext build(SslContextBuilder tls) {
    try {
      return tls.build();
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  private static void certificate(String name, String more) {
    String key = "-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout %1$s.key";
    Programs.run(folder, "openssl", ("req -x509 " + key + " -subj /CN=%1$s -out %1$s.pem " + more).formatted(name));
  }
}
