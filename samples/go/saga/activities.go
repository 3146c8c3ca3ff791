package saga

import (
	"context"
	"fmt"

	"go.temporal.io/sdk/temporal"

	"steadfast/samples/outside"
)

// BookFlight books the flight.
func BookFlight(ctx context.Context, trip Trip) error { return book(ctx, "flight", trip) }

// BookHotel books the hotel.
func BookHotel(ctx context.Context, trip Trip) error { return book(ctx, "hotel", trip) }

// BookCar books the car, or fails for good if there is none.
func BookCar(ctx context.Context, trip Trip) error {
	if trip.Cars != 0 {
		return book(ctx, "car", trip)
	}
	if err := outside.Note(ctx, trip.ID, "no car is left"); err != nil {
		return fmt.Errorf("note the refusal: %w", err)
	}
	// This is not wrapped, because only the outermost error decides whether the server retries.
	return temporal.NewApplicationErrorWithOptions("no car is left", "NoCarLeft", temporal.ApplicationErrorOptions{
		NonRetryable: true,
		// The workflow expects this refusal, so the worker need not log it as an error.
		Category: temporal.ApplicationErrorCategoryBenign,
	})
}

// CancelFlight cancels the flight, if it was booked.
func CancelFlight(ctx context.Context, trip Trip) error { return cancel(ctx, "flight", trip) }

// CancelHotel cancels the hotel, if it was booked.
func CancelHotel(ctx context.Context, trip Trip) error { return cancel(ctx, "hotel", trip) }

// CancelCar cancels the car, if it was booked.
func CancelCar(ctx context.Context, trip Trip) error { return cancel(ctx, "car", trip) }

func book(ctx context.Context, part string, trip Trip) error {
	first, err := outside.Once(part + "-" + trip.ID)
	if err != nil {
		return fmt.Errorf("book the %s: %w", part, err)
	}
	if !first {
		return outside.Note(ctx, trip.ID, "the "+part+" was booked already")
	}
	return outside.Note(ctx, trip.ID, "booked the "+part)
}

func cancel(ctx context.Context, part string, trip Trip) error {
	booked, err := outside.Done(part + "-" + trip.ID)
	if err != nil {
		return fmt.Errorf("look for the %s: %w", part, err)
	}
	if !booked {
		return outside.Note(ctx, trip.ID, "no "+part+" was booked, nothing to cancel")
	}
	first, err := outside.Once("cancelled-" + part + "-" + trip.ID)
	if err != nil {
		return fmt.Errorf("cancel the %s: %w", part, err)
	}
	text := "the " + part + " was cancelled already"
	if first {
		text = "cancelled the " + part
	}
	if err := outside.Note(ctx, trip.ID, text); err != nil {
		return fmt.Errorf("note the cancellation: %w", err)
	}
	outside.Hold("cancelled-" + part + ":" + trip.ID)
	return nil
}
