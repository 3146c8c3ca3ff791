package steadfast;

import static steadfast.Checks.eventually;
import static steadfast.Checks.until;

import io.temporal.activity.ActivityOptions;
import io.temporal.api.history.v1.HistoryEvent;
import io.temporal.api.workflow.v1.PendingActivityInfo;
import io.temporal.client.WorkflowClient;
import io.temporal.client.WorkflowClientOptions;
import io.temporal.client.WorkflowOptions;
import io.temporal.client.WorkflowStub;
import io.temporal.common.RetryOptions;
import io.temporal.worker.Worker;
import io.temporal.worker.WorkerFactory;
import io.temporal.worker.WorkerOptions;
import io.temporal.worker.WorkflowImplementationOptions;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.TimeUnit;
import java.util.function.Predicate;

/** A task queue of its own for one test, with its workers and workflows. Closing it stops the workers. */
final class Scene implements AutoCloseable {
  final String queue = "orders-" + UUID.randomUUID();
  final Namespace namespace;
  final WorkflowClient client;

  /** For the workers that start later. A busy machine must not look like code that blocks. */
  final WorkerOptions.Builder workerOptions = WorkerOptions.newBuilder()
      .setDefaultDeadlockDetectionTimeout(60_000)
      .setStickyQueueScheduleToStartTimeout(Duration.ofSeconds(1))
      .setMaxConcurrentWorkflowTaskPollers(2)
      .setMaxConcurrentActivityTaskPollers(1);

  /** For the activity stubs that have no options of their own. */
  final ActivityOptions.Builder activityOptions = ActivityOptions.newBuilder().setStartToCloseTimeout(Duration.ofHours(1));

  /** For the clients of the workers that start later. */
  final WorkflowClientOptions.Builder clientOptions = WorkflowClientOptions.newBuilder();

  private final List<WorkerFactory> factories = new ArrayList<>();

  Scene() {
    this(Namespace.SHARED);
  }

  Scene(Namespace namespace) {
    this.namespace = namespace;
    client = client("client");
    attempts(0);
  }

  /** Sets how often activities are tried. With 0 there is no limit. */
  Scene attempts(int limit) {
    var retries = RetryOptions.newBuilder().setInitialInterval(Duration.ofMillis(50)).setMaximumAttempts(limit);
    activityOptions.setRetryOptions(retries.build());
    return this;
  }

  /** Starts a worker. Each argument is the class of a workflow, a script, or an object with activities. */
  Scene worker(Object... code) {
    WorkerFactory factory = WorkerFactory.newInstance(client("worker-" + factories.size()));
    Worker worker = factory.newWorker(queue, workerOptions.build());
    var defaults = WorkflowImplementationOptions.newBuilder().setDefaultActivityOptions(activityOptions.build()).build();
    for (Object part : code) {
      if (part instanceof Class<?> workflow) {
        worker.registerWorkflowImplementationTypes(defaults, workflow);
      } else if (part instanceof Script script) {
        worker.registerWorkflowImplementationFactory(Script.class, () -> script, defaults);
      } else {
        worker.registerActivitiesImplementations(part);
      }
    }
    factories.add(factory);
    factory.start();
    return this;
  }

  /** Starts a worker with one workflow and one activity. */
  Scene script(Script script, Step step) {
    return worker(script, step);
  }

  /** Runs the worker's script, and returns its result. */
  String run(String input) {
    return start("Script", input).getResult(String.class);
  }

  WorkflowOptions.Builder options() {
    return WorkflowOptions.newBuilder().setTaskQueue(queue).setWorkflowId("order-" + UUID.randomUUID());
  }

  WorkflowStub start(String type, Object... input) {
    WorkflowStub workflow = client.newUntypedWorkflowStub(type, options().build());
    workflow.start(input);
    return workflow;
  }

  static String id(WorkflowStub workflow) {
    return workflow.getExecution().getWorkflowId();
  }

  List<HistoryEvent> events(WorkflowStub workflow, Predicate<HistoryEvent> filter) {
    return client.fetchHistory(id(workflow)).getEvents().stream().filter(filter).toList();
  }

  /** Waits for the first event of a kind. */
  HistoryEvent event(WorkflowStub workflow, Predicate<HistoryEvent> filter) {
    return eventually(() -> events(workflow, filter).stream().findFirst().orElseThrow(
        () -> new AssertionError("no such event in " + client.fetchHistory(id(workflow)).toProtoText(true))));
  }

  /** Waits until the workflow has completed this many workflow tasks. */
  void awaitTasks(WorkflowStub workflow, int count) {
    until("tasks are completed", () -> events(workflow, HistoryEvent::hasWorkflowTaskCompletedEventAttributes).size() >= count);
  }

  /** Waits until the workflow's activity has come to this attempt. */
  PendingActivityInfo awaitAttempt(WorkflowStub workflow, int attempt) {
    return eventually(() -> workflow.describe().getRawDescription().getPendingActivitiesList().stream()
        .filter(activity -> activity.getAttempt() >= attempt).findFirst()
        .orElseThrow(() -> new AssertionError("no activity has come to attempt " + attempt)));
  }

  /** Counts the workflows of the task queue that match a filter. */
  long count(String filter) {
    return namespace.count("TaskQueue = '%s' AND %s".formatted(queue, filter)).getCount();
  }

  void stopWorkers() {
    close();
    factories.forEach(factory -> factory.awaitTermination(10, TimeUnit.SECONDS));
  }

  @Override
  public void close() {
    factories.stream().filter(factory -> !factory.isShutdown()).forEach(WorkerFactory::shutdownNow);
  }

  private WorkflowClient client(String name) {
    clientOptions.setNamespace(namespace.name()).setIdentity(name + "@" + queue);
    return WorkflowClient.newInstance(namespace.service(), clientOptions.build());
  }
}
