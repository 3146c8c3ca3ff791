package saga

import (
	"context"
	"slices"
	"strings"

	"go.temporal.io/sdk/client"

	"steadfast/samples/harness"
)

// Demo lets a trip fail at its last step, and kills the worker while it undoes the earlier steps.
func Demo(ctx context.Context, stage *harness.Stage) error {
	good, bad := stage.ID("trip-1"), stage.ID("trip-2")
	first, err := stage.StartWorker(ctx, "cancelled-hotel:"+bad)
	if err != nil {
		return err
	}
	booked, err := stage.Start(ctx, WorkflowType, good, Trip{ID: good, Cars: 1})
	if err != nil {
		return err
	}
	var result TripResult
	if err := booked.Get(ctx, &result); err != nil {
		return err
	}
	stage.Equal("a trip with all three", result, TripResult{Booked: true, Undone: []string{}})

	failing, err := stage.Start(ctx, WorkflowType, bad, Trip{ID: bad, Cars: 0})
	if err != nil {
		return err
	}
	if err := first.Printed(ctx, "holding at cancelled-hotel:"+bad); err != nil {
		return err
	}
	stage.Say("the hotel is cancelled, but the server does not know it; the flight is still booked")
	stage.Kill(first)

	second, err := stage.StartWorker(ctx)
	if err != nil {
		return err
	}
	stage.Say("the second worker undoes the remaining steps")
	return checkUndone(ctx, stage, failing, second)
}

func checkUndone(ctx context.Context, stage *harness.Stage, trip client.WorkflowRun, second *harness.WorkerProcess) error {
	var result TripResult
	if err := trip.Get(ctx, &result); err != nil {
		return err
	}
	stage.Equal("a trip without a car", result, TripResult{Undone: []string{"car", "hotel", "flight"}})
	effects := slices.DeleteFunc(stage.Calls(trip.GetID(), ""), func(text string) bool {
		return !strings.HasPrefix(text, "booked ") && !strings.HasPrefix(text, "cancelled ")
	})
	stage.Equal("each booking and cancellation happened once, in the right order", effects,
		[]string{"booked the flight", "booked the hotel", "cancelled the hotel", "cancelled the flight"})
	hotel, err := stage.LastAttempt(ctx, trip.GetID(), "cancelHotel")
	if err != nil {
		return err
	}
	stage.Equal("the interrupted compensation ran again", int(hotel.Attempt), 2)
	stage.Equal("on the second worker", hotel.Identity, second.Identity)
	return nil
}
