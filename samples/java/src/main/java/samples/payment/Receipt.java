package samples.payment;

/** A paid order. */
public record Receipt(String order, String charge) {}
