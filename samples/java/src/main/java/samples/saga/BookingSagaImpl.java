package samples.saga;

import io.temporal.activity.ActivityOptions;
import io.temporal.common.RetryOptions;
import io.temporal.failure.ActivityFailure;
import io.temporal.failure.CanceledFailure;
import io.temporal.workflow.Saga;
import io.temporal.workflow.Workflow;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Consumer;

/**
 * Books a flight, a hotel and a car, or nothing at all. If a step fails, the workflow undoes the earlier steps in
 * reverse order. The saga with the steps to undo is an ordinary field. It survives a crash because the workflow does.
 */
public final class BookingSagaImpl implements BookingSaga {
  private final TripActivities activities = Workflow.newActivityStub(TripActivities.class, ActivityOptions.newBuilder()
      .setStartToCloseTimeout(Duration.ofSeconds(3))
      .setRetryOptions(RetryOptions.newBuilder().setInitialInterval(Duration.ofMillis(200)).build())
      .build());
  private final Saga saga = new Saga(new Saga.Options.Builder().build());
  private final List<String> undone = new ArrayList<>();

  @Override
  public TripResult book(Trip trip) {
    try {
      step("flight", activities::bookFlight, activities::cancelFlight, trip);
      step("hotel", activities::bookHotel, activities::cancelHotel, trip);
      step("car", activities::bookCar, activities::cancelCar, trip);
      return new TripResult(true, undone);
    } catch (ActivityFailure | CanceledFailure e) {
      // The compensations must run even if the workflow is cancelled.
      Workflow.newDetachedCancellationScope(saga::compensate).run();
      return new TripResult(false, undone);
    }
  }

  private void step(String part, Consumer<Trip> book, Consumer<Trip> cancel, Trip trip) {
    // This comes before the step runs. A failed step may still have had its effect, for example after a timeout. To
    // undo a step that was never done does no harm.
    saga.addCompensation(() -> {
      cancel.accept(trip);
      undone.add(part);
    });
    book.accept(trip);
  }
}
