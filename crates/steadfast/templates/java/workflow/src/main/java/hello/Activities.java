package hello;

import io.temporal.activity.ActivityInterface;

/** The place for side effects. The server retries an activity that fails. */
@ActivityInterface
public interface Activities {
  void say(String text);
}
