package samples.saga;

import io.temporal.workflow.WorkflowInterface;
import io.temporal.workflow.WorkflowMethod;

/** Books a whole trip or nothing. */
@WorkflowInterface
public interface BookingSaga {
  @WorkflowMethod(name = "bookingSaga")
  TripResult book(Trip trip);
}
