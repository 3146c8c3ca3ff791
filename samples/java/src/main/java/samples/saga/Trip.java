package samples.saga;

/**
 * A trip to book.
 *
 * @param cars how many cars the rental has left
 */
public record Trip(String id, int cars) {}
