package shop

import (
	"time"

	"go.temporal.io/sdk/workflow"
)

// Fulfil is the code with which a workflow starts. The other functions of this file replace it while the workflow waits.
func Fulfil(ctx workflow.Context) error {
	if err := RunActivity(ctx, "Pack", 1); err != nil {
		return err
	}
	return approval(ctx)
}

func FulfilOtherActivity(ctx workflow.Context) error {
	_ = RunActivity(ctx, "ChargeCard", 1) // Blame: nondeterminism-other-activity
	return approval(ctx)
}

func FulfilWithTimer(ctx workflow.Context) error {
	_ = workflow.Sleep(ctx, time.Minute) // Blame: nondeterminism-timer-for-activity
	return approval(ctx)
}

func FulfilWithoutActivity(ctx workflow.Context) error {
	return approval(ctx) // Blame: nondeterminism-removed-activity
}

func FulfilWithMore(ctx workflow.Context) error {
	_ = RunActivity(ctx, "Pack", 1)
	workflow.ExecuteActivity(Attempts(ctx, 1), ReserveStock) // Blame: nondeterminism-added-activity
	return approval(ctx)
}

func FulfilWithSideEffect(ctx workflow.Context) error {
	workflow.SideEffect(ctx, func(workflow.Context) any { return 1 }) // Blame: nondeterminism-added-side-effect
	return Fulfil(ctx)
}

func FulfilFromVersionTwo(ctx workflow.Context) error {
	workflow.GetVersion(ctx, "gift-wrap", 2, 3) // Blame: unsupported-version
	return Fulfil(ctx)
}

func approval(ctx workflow.Context) error {
	workflow.GetSignalChannel(ctx, "approve").Receive(ctx, nil)
	return nil
}
