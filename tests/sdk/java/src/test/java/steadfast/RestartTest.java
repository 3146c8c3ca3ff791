package steadfast;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.temporal.client.WorkflowStub;
import io.temporal.failure.ActivityFailure;
import io.temporal.failure.ApplicationFailure;
import io.temporal.workflow.Saga;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.Semaphore;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class RestartTest {
  private final List<String> steps = new CopyOnWriteArrayList<>();
  private final Semaphore reached = new Semaphore(0);
  private final Semaphore killed = new Semaphore(0);

  @Test
  void aSagaCompensatesAlthoughTheServerIsKilledDuringItsSteps(@TempDir Path folder) throws InterruptedException {
    try (OwnServer server = OwnServer.dev(folder, "--db-filename saga.db");
        Scene scene = new Scene(server.connect(options -> options.setConnectionBackoffResetFrequency(Duration.ofSeconds(1))))) {
      WorkflowStub trip = scene.script(RestartTest::bookTrip, this::perform).start("Script", "");
      for (int kills = 0; kills < 2; kills++) {
        reached.acquire();
        server.kill();
        killed.release();
        server.start();
      }
      assertEquals("canceled", trip.getResult(String.class));
      assertEquals(List.of("book flight", "book hotel", "book car", "cancel hotel", "cancel flight"), steps);
    }
  }

  private static String bookTrip(String input) {
    Saga saga = new Saga(new Saga.Options.Builder().build());
    try {
      for (String part : List.of("flight", "hotel", "car")) {
        Step.call("book " + part);
        saga.addCompensation(() -> Step.call("cancel " + part));
      }
      return "booked";
    } catch (ActivityFailure e) {
      saga.compensate();
      return "canceled";
    }
  }

  /** The steps for the hotel end while the server is down. */
  private String perform(String step) throws InterruptedException {
    steps.add(step);
    if (step.endsWith("hotel")) {
      reached.release();
      killed.acquire();
    }
    if (step.equals("book car")) {
      throw ApplicationFailure.newNonRetryableFailure("no car is left", "SoldOut");
    }
    return step;
  }
}
