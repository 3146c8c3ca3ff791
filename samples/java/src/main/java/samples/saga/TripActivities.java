package samples.saga;

import io.temporal.activity.ActivityInterface;
import io.temporal.activity.ActivityMethod;

/** The activities of the trip, under the names that they have in all languages. */
@ActivityInterface
public interface TripActivities {
  /** Books the flight. */
  @ActivityMethod(name = "bookFlight")
  void bookFlight(Trip trip);

  /** Books the hotel. */
  @ActivityMethod(name = "bookHotel")
  void bookHotel(Trip trip);

  /** Books the car, or fails for good if there is none. */
  @ActivityMethod(name = "bookCar")
  void bookCar(Trip trip);

  /** Cancels the flight, if it was booked. */
  @ActivityMethod(name = "cancelFlight")
  void cancelFlight(Trip trip);

  /** Cancels the hotel, if it was booked. */
  @ActivityMethod(name = "cancelHotel")
  void cancelHotel(Trip trip);

  /** Cancels the car, if it was booked. */
  @ActivityMethod(name = "cancelCar")
  void cancelCar(Trip trip);
}
