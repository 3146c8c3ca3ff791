package hello;

import io.temporal.worker.Worker;
import io.temporal.worker.WorkerFactory;

/** Runs the workflow and its activity until Ctrl-C. */
public final class RunWorker {
  public static void main(String[] args) {
    WorkerFactory factory = WorkerFactory.newInstance(Settings.connect());
    Worker worker = factory.newWorker(Settings.TASK_QUEUE);
    worker.registerWorkflowImplementationTypes(GreetImpl.class);
    worker.registerActivitiesImplementations((Activities) System.out::println);
    factory.start();
  }
}
