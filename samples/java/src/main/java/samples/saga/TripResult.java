package samples.saga;

import java.util.List;

/**
 * The result of a trip.
 *
 * @param undone the cancelled parts, in the order of their cancellation
 */
public record TripResult(boolean booked, List<String> undone) {}
