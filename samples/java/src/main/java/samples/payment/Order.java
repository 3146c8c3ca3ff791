package samples.payment;

/** An order to be paid. */
public record Order(String id, long cents) {}
