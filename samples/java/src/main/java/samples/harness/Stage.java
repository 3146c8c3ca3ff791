package samples.harness;

import io.temporal.api.history.v1.ActivityTaskStartedEventAttributes;
import io.temporal.api.history.v1.HistoryEvent;
import io.temporal.client.WorkflowClient;
import io.temporal.client.WorkflowNotFoundException;
import io.temporal.client.WorkflowOptions;
import io.temporal.client.WorkflowStub;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.BiConsumer;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import samples.outside.OutsideWorld;

/** The tools of a sample's demo: it starts and kills workers, starts workflows, and checks results. */
public final class Stage {
  /** Makes ids and task queues unique, so the demo can run again on the same server. */
  private static final String TAG = "-" + Long.toString(System.currentTimeMillis(), 36);
  private static final Pattern RETRY = Pattern.compile("attempt ([2-9]|\\d\\d)");

  private final String name;
  private final WorkflowClient client;
  private final Printer printer;
  private final OutsideWorld world;
  private final List<WorkerProcess> workers = new CopyOnWriteArrayList<>();
  private final List<WorkflowStub> workflows = new CopyOnWriteArrayList<>();
  private final List<String> failures = new ArrayList<>();
  private int checks;
  private int kills;
  private Sample.Result result;

  Stage(String name, WorkflowClient client, Printer printer) throws IOException {
    this.name = name;
    this.client = client;
    this.printer = printer;
    this.world = new OutsideWorld(Files.createTempDirectory("steadfast-samples-"));
  }

  /** A workflow id that no other run of the demo uses. */
  public String id(String prefix) {
    return prefix + TAG;
  }

  /** Prints a message of the demo. */
  public void say(String text) {
    printer.line("demo", text, Colour.CYAN);
  }

  /** Checks that two values are the same. If they are not, the sample continues and fails at its end. */
  public void equal(String what, Object actual, Object expected) {
    check(what, expected.equals(actual), "expected " + expected + ", found " + actual);
  }

  synchronized void check(String what, boolean holds, String detail) {
    checks++;
    if (holds) {
      printer.line("ok", what, Colour.GREEN);
    } else {
      failures.add(what + ": " + detail);
      printer.line("FAILED", what + ": " + detail, Colour.RED);
    }
  }

  /** Starts a worker process and waits until it polls. At the points in holdAt, its activities wait for ever. */
  public WorkerProcess startWorker(String... holdAt) {
    WorkerProcess worker = spawn(holdAt);
    worker.printed("ready");
    printer.line(worker.identity(), "started, process " + worker.pid(), Colour.PLAIN);
    return worker;
  }

  private synchronized WorkerProcess spawn(String[] holdAt) {
    String identity = "worker " + (workers.size() + 1);
    List<String> options = List.of("--address", client.getWorkflowServiceStubs().getOptions().getTarget(),
        "--namespace", client.getOptions().getNamespace(), "--task-queue", id(name), "--identity", identity);
    Map<String, String> env = Map.of("SAMPLES_WORLD", world.folder().toString(), "SAMPLES_HOLD_AT", String.join(",", holdAt));
    WorkerProcess worker = new WorkerProcess(identity, options, env, line -> {
      if (!"ready".equals(line)) {
        printer.line(identity, line.replace(TAG, ""), RETRY.matcher(line).find() ? Colour.YELLOW : Colour.PLAIN);
      }
    });
    workers.add(worker);
    return worker;
  }

  /** Kills a worker, as a crash would. */
  public synchronized void kill(WorkerProcess worker) {
    worker.kill();
    kills++;
    printer.line(worker.identity(), "KILLED (kill -9 " + worker.pid() + ")", Colour.RED);
  }

  /** Starts a workflow on this sample's task queue. */
  public <W, A> WorkflowStub start(Class<W> type, BiConsumer<W, A> method, String id, A input) {
    W workflow = client.newWorkflowStub(type, WorkflowOptions.newBuilder()
        .setWorkflowId(id).setTaskQueue(id(name)).setWorkflowExecutionTimeout(Duration.ofHours(1)).build());
    WorkflowClient.start(() -> method.accept(workflow, input));
    WorkflowStub started = WorkflowStub.fromTyped(workflow);
    workflows.add(started);
    say("started a workflow as " + id);
    return started;
  }

  /** The requests that activities have made about a subject. */
  public Stream<OutsideWorld.Call> calls(String subject) {
    return world.calls().stream().filter(call -> call.subject().equals(subject));
  }

  /** The last attempt of an activity, from the workflow's history. */
  public ActivityTaskStartedEventAttributes lastAttempt(String id, String activity) {
    Set<Long> scheduled = new HashSet<>();
    for (HistoryEvent event : client.fetchHistory(id).getEvents()) {
      if (event.getActivityTaskScheduledEventAttributes().getActivityType().getName().equals(activity)) {
        scheduled.add(event.getEventId());
      } else if (scheduled.contains(event.getActivityTaskStartedEventAttributes().getScheduledEventId())) {
        return event.getActivityTaskStartedEventAttributes();
      }
    }
    throw new IllegalStateException("the history of " + id + " has no attempt of " + activity);
  }

  /** Ends this sample's workers and its workflows that are still open, and removes its world. It does so only once. */
  synchronized Sample.Result finish() {
    if (result == null) {
      workers.forEach(WorkerProcess::kill);
      long retries = world.calls().stream().filter(call -> call.attempt() > 1).count();
      try (Stream<Path> files = Files.walk(world.folder())) {
        files.sorted(Comparator.reverseOrder()).forEach(file -> file.toFile().delete());
        workflows.forEach(Stage::terminate);
      } catch (IOException | RuntimeException e) {
        check("the cleanup succeeds", false, e.toString());
      }
      result = new Sample.Result(name, checks, retries, kills, printer.seconds(), List.copyOf(failures));
    }
    return result;
  }

  /** Cleans up and ends the program. The lock keeps the sample from starting another worker meanwhile. */
  synchronized void abort() {
    finish();
    Runtime.getRuntime().halt(130);
  }

  private static void terminate(WorkflowStub workflow) {
    try {
      workflow.terminate("the demo has ended");
    } catch (WorkflowNotFoundException expected) {
      // It has ended by itself.
    }
  }
}
