package shop

import (
	"fmt"
	"time"

	"go.temporal.io/sdk/workflow"
)

func AwaitApproval(ctx workflow.Context) error {
	workflow.GetSignalChannel(ctx, "approve").Receive(ctx, nil) // Blame: waits-on-channel, early-signal
	workflow.GetSignalChannel(ctx, "payment").Receive(ctx, nil)
	return nil
}

func AwaitDecision(ctx workflow.Context) error {
	selector := workflow.NewSelector(ctx)
	for _, name := range []string{"accept", "decline"} {
		selector.AddReceive(workflow.GetSignalChannel(ctx, name), func(c workflow.ReceiveChannel, _ bool) { c.Receive(ctx, nil) })
	}
	selector.Select(ctx) // Blame: waits-in-selector
	return nil
}

func AwaitStock(ctx workflow.Context) error {
	arrived := false
	workflow.Go(ctx, func(ctx workflow.Context) {
		workflow.GetSignalChannel(ctx, "arrived").Receive(ctx, &arrived)
	})
	return workflow.Await(ctx, func() bool { return arrived }) // Blame: waits-in-await
}

func AwaitPickup(ctx workflow.Context) error {
	inTurn(func() {
		inTurn(func() {
			workflow.GetSignalChannel(ctx, "pickup").Receive(ctx, nil) // Blame: waits-in-closure
		})
	})
	return nil
}

//go:noinline
func inTurn(step func()) { step() }

func AwaitTrialEnd(ctx workflow.Context) error {
	return workflow.Sleep(ctx, 30*24*time.Hour) // Blame: waits-for-timer
}

// Render packs in a session, before and after the signal "approve". The session fails when its worker is silent for `silence`.
func Render(ctx workflow.Context, creation, silence time.Duration) error {
	options := &workflow.SessionOptions{CreationTimeout: creation, ExecutionTimeout: time.Hour, HeartbeatTimeout: silence}
	session, err := workflow.CreateSession(Attempts(ctx, 1), options) // Blame: session-creation-fails, session-without-worker
	if err != nil {
		return fmt.Errorf("opening a session: %w", err)
	}
	defer workflow.CompleteSession(session)
	if err := RunActivity(session, "Pack", 1); err != nil {
		return err
	}
	workflow.GetSignalChannel(ctx, "approve").Receive(ctx, nil) // Blame: waits-in-session
	if err := RunActivity(session, "Pack", 1); err != nil {
		return fmt.Errorf("packing in the session: %w", err) // Blame: session-worker-died
	}
	return nil
}
