// Package saga books a flight, a hotel and a car, or nothing at all. If a step fails, the workflow undoes the earlier
// steps in reverse order. The steps to undo are ordinary deferred calls. They survive a crash because the workflow does.
package saga

import (
	"context"
	"fmt"
	"time"

	"go.temporal.io/sdk/activity"
	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/worker"
	"go.temporal.io/sdk/workflow"
)

// WorkflowType is the name under which clients start the workflow.
const WorkflowType = "bookingSaga"

// Trip is a trip to book.
type Trip struct {
	ID string `json:"id"`
	// Cars is how many cars the rental has left.
	Cars int `json:"cars"`
}

// TripResult is the result of a trip.
type TripResult struct {
	Booked bool `json:"booked"`
	// Undone has the cancelled parts, in the order of their cancellation.
	Undone []string `json:"undone"`
}

var steps = []struct {
	part         string
	book, cancel func(context.Context, Trip) error
}{
	{"flight", BookFlight, CancelFlight},
	{"hotel", BookHotel, CancelHotel},
	{"car", BookCar, CancelCar},
}

// Workflow books a whole trip or nothing. It fails only if a compensation fails.
func Workflow(ctx workflow.Context, trip Trip) (result TripResult, err error) {
	ctx = workflow.WithActivityOptions(ctx, workflow.ActivityOptions{
		StartToCloseTimeout: 3 * time.Second,
		RetryPolicy:         &temporal.RetryPolicy{InitialInterval: 200 * time.Millisecond},
	})
	// The compensations must run even if the workflow is cancelled.
	undoCtx, _ := workflow.NewDisconnectedContext(ctx)
	result.Undone = []string{}

	var bookingErr error
	for _, step := range steps {
		// This comes before the step runs. A failed step may still have had its effect, for example after a timeout.
		// To undo a step that was never done does no harm.
		defer func() {
			// Deferred calls also run after a panic, and when the worker drops the workflow from its cache. So this
			// asks whether a step has failed, and not whether the trip is booked.
			if bookingErr == nil || err != nil {
				return
			}
			if err = workflow.ExecuteActivity(undoCtx, step.cancel, trip).Get(undoCtx, nil); err != nil {
				err = fmt.Errorf("cancel the %s: %w", step.part, err)
				return
			}
			result.Undone = append(result.Undone, step.part)
		}()
		if bookingErr = workflow.ExecuteActivity(ctx, step.book, trip).Get(ctx, nil); bookingErr != nil {
			break
		}
	}
	result.Booked = bookingErr == nil
	return result, nil
}

// Register adds the workflow and its activities to a worker, under the names that they have in all languages.
func Register(w worker.Registry) {
	w.RegisterWorkflowWithOptions(Workflow, workflow.RegisterOptions{Name: WorkflowType})
	w.RegisterActivityWithOptions(BookFlight, activity.RegisterOptions{Name: "bookFlight"})
	w.RegisterActivityWithOptions(BookHotel, activity.RegisterOptions{Name: "bookHotel"})
	w.RegisterActivityWithOptions(BookCar, activity.RegisterOptions{Name: "bookCar"})
	w.RegisterActivityWithOptions(CancelFlight, activity.RegisterOptions{Name: "cancelFlight"})
	w.RegisterActivityWithOptions(CancelHotel, activity.RegisterOptions{Name: "cancelHotel"})
	w.RegisterActivityWithOptions(CancelCar, activity.RegisterOptions{Name: "cancelCar"})
}
