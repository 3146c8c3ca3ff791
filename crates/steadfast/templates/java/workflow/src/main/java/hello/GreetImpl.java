package hello;

import io.temporal.activity.ActivityOptions;
import io.temporal.workflow.Workflow;
import java.time.Duration;

public final class GreetImpl implements Greet {
  private final Activities activities =
      Workflow.newActivityStub(
          Activities.class, ActivityOptions.newBuilder().setStartToCloseTimeout(Duration.ofSeconds(10)).build());

  @Override
  public String greet(String name) {
    activities.say("Hello, " + name + "!");
    Workflow.sleep(Duration.ofSeconds(5));
    activities.say("Goodbye, " + name + "!");
    return "Greeted " + name;
  }
}
