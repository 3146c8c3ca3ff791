package samples.saga;

import io.temporal.failure.ApplicationFailure;
import samples.outside.OutsideWorld;

/** Carries out the activities of the trip. */
public final class TripActivitiesImpl implements TripActivities {
  private final OutsideWorld world;

  public TripActivitiesImpl(OutsideWorld world) {
    this.world = world;
  }

  @Override
  public void bookFlight(Trip trip) {
    book("flight", trip.id());
  }

  @Override
  public void bookHotel(Trip trip) {
    book("hotel", trip.id());
  }

  @Override
  public void bookCar(Trip trip) {
    if (trip.cars() == 0) {
      world.note(trip.id(), "no car is left");
      throw ApplicationFailure.newNonRetryableFailure("no car is left", "NoCarLeft");
    }
    book("car", trip.id());
  }

  @Override
  public void cancelFlight(Trip trip) {
    cancel("flight", trip.id());
  }

  @Override
  public void cancelHotel(Trip trip) {
    cancel("hotel", trip.id());
  }

  @Override
  public void cancelCar(Trip trip) {
    cancel("car", trip.id());
  }

  private void book(String part, String id) {
    boolean first = world.once(part + "-" + id);
    world.note(id, first ? "booked the " + part : "the " + part + " was booked already");
  }

  private void cancel(String part, String id) {
    if (!world.done(part + "-" + id)) {
      world.note(id, "no " + part + " was booked, nothing to cancel");
      return;
    }
    boolean first = world.once("cancelled-" + part + "-" + id);
    world.note(id, first ? "cancelled the " + part : "the " + part + " was cancelled already");
    world.hold("cancelled-" + part + ":" + id);
  }
}
