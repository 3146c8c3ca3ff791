package steadfast;

import io.temporal.activity.ActivityInterface;
import io.temporal.activity.ActivityOptions;
import io.temporal.workflow.Workflow;
import java.util.concurrent.CountDownLatch;

/** An activity that a test writes as a lambda. */
@ActivityInterface
public interface Step {
  String perform(String input) throws InterruptedException;

  /** In a workflow: runs the activity with the options of the scene. */
  static String call(String input) {
    return call(input, null);
  }

  static String call(String input, ActivityOptions options) {
    try {
      return Workflow.newActivityStub(Step.class, options).perform(input);
    } catch (InterruptedException e) {
      throw Workflow.wrap(e);
    }
  }

  /** In an activity: works until the worker shuts down. */
  static String hang() throws InterruptedException {
    new CountDownLatch(1).await();
    return null;
  }
}
