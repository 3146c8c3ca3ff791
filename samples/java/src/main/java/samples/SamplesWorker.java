package samples;

import io.temporal.worker.Worker;
import io.temporal.worker.WorkerFactory;
import io.temporal.worker.WorkerOptions;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import samples.harness.Options;
import samples.outside.OutsideWorld;
import samples.payment.PaymentActivitiesImpl;
import samples.payment.PaymentWorkflowImpl;
import samples.saga.BookingSagaImpl;
import samples.saga.TripActivitiesImpl;

/**
 * One worker process with all workflows and activities of the samples. It prints "ready" when it polls, then one line
 * for each request its activities make.
 */
public final class SamplesWorker {
  private SamplesWorker() {}

  public static void main(String[] args) {
    String identity = "worker-" + ProcessHandle.current().pid();
    Options options = new Options(args, Map.of("task-queue", "samples", "identity", identity), List.of());

    WorkerFactory factory = WorkerFactory.newInstance(options.connect());
    Worker worker = factory.newWorker(options.get("task-queue"), WorkerOptions.newBuilder()
        .setIdentity(options.get("identity"))
        // If a worker dies, another one gets its workflow task after this time. The default of five seconds is right
        // for a real network, but would make the demo slow.
        .setStickyQueueScheduleToStartTimeout(Duration.ofSeconds(1))
        .build());
    OutsideWorld world = OutsideWorld.fromEnvironment();
    worker.registerWorkflowImplementationTypes(PaymentWorkflowImpl.class, BookingSagaImpl.class);
    worker.registerActivitiesImplementations(new PaymentActivitiesImpl(world), new TripActivitiesImpl(world));

    Runtime.getRuntime().addShutdownHook(new Thread(() -> {
      factory.shutdown();
      factory.awaitTermination(1, TimeUnit.SECONDS);
    }));
    factory.start();
    System.out.println("ready");
  }
}
