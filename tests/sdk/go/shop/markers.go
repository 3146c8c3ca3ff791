package shop

import "go.temporal.io/sdk/workflow"

// Mark records one marker of each kind, and returns the values that they keep.
func Mark(ctx workflow.Context) (kept Kept, _ error) {
	ctx = Attempts(ctx, 3)
	_ = workflow.ExecuteLocalActivity(ctx, Pack).Get(ctx, &kept.Packed)                   // Blame: marker-local-activity
	_ = workflow.ExecuteLocalActivity(ctx, Flaky).Get(ctx, &kept.Attempt)                 // Blame: marker-local-activity-third-attempt
	kept.Failed = workflow.ExecuteLocalActivity(ctx, ChargeCard).Get(ctx, nil) != nil     // Blame: marker-local-activity-failed
	kept.Version = workflow.GetVersion(ctx, "gift-wrap", workflow.DefaultVersion, 2)      // Blame: marker-version
	_ = workflow.SideEffect(ctx, func(workflow.Context) any { return 42 }).Get(&kept.Lot) // Blame: marker-side-effect
	limit, equal := func(workflow.Context) any { return 250 }, func(a, b any) bool { return a == b }
	err := workflow.MutableSideEffect(ctx, "limit", limit, equal).Get(&kept.Limit) // Blame: marker-mutable-side-effect
	return kept, err
}

type Kept struct {
	Packed              string
	Failed              bool
	Version             workflow.Version
	Attempt, Lot, Limit int
}
