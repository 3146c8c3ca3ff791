package samples.saga;

import io.temporal.api.history.v1.ActivityTaskStartedEventAttributes;
import io.temporal.client.WorkflowStub;
import java.util.List;
import samples.harness.Stage;
import samples.harness.WorkerProcess;
import samples.outside.OutsideWorld.Call;

/** A trip fails at its last step, and the worker dies while it undoes the earlier steps. */
public final class SagaDemo {
  private SagaDemo() {}

  public static void play(Stage stage) {
    String good = stage.id("trip-1");
    String bad = stage.id("trip-2");
    WorkerProcess first = stage.startWorker("cancelled-hotel:" + bad);
    WorkflowStub booked = stage.start(BookingSaga.class, BookingSaga::book, good, new Trip(good, 1));
    stage.equal("a trip with all three", booked.getResult(TripResult.class), new TripResult(true, List.of()));

    WorkflowStub failing = stage.start(BookingSaga.class, BookingSaga::book, bad, new Trip(bad, 0));
    first.printed("holding at cancelled-hotel:" + bad);
    stage.say("the hotel is cancelled, but the server does not know it; the flight is still booked");
    stage.kill(first);

    WorkerProcess second = stage.startWorker();
    stage.say("the second worker undoes the remaining steps");
    TripResult undone = new TripResult(false, List.of("car", "hotel", "flight"));
    stage.equal("a trip without a car", failing.getResult(TripResult.class), undone);
    stage.equal("each booking and cancellation happened once, in the right order",
        stage.calls(bad).map(Call::text).filter(text -> text.matches("(booked|cancelled) .*")).toList(),
        List.of("booked the flight", "booked the hotel", "cancelled the hotel", "cancelled the flight"));
    ActivityTaskStartedEventAttributes hotel = stage.lastAttempt(bad, "cancelHotel");
    stage.equal("the interrupted compensation ran again", hotel.getAttempt(), 2);
    stage.equal("on the second worker", hotel.getIdentity(), second.identity());
  }
}
