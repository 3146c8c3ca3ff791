package shop

import (
	"errors"
	"fmt"
	"time"

	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/workflow"
)

// Children are the workflows that others start.
var Children = []any{Pay, Checkout, RunActivity}

func Reject(workflow.Context) error {
	return errors.New("the country is not served") // Blame: workflow-error
}

func Unwrapped(ctx workflow.Context) error {
	return RunActivity(ctx, "ChargeCard", 1) // Blame: unwrapped-activity
}

func Pay(ctx workflow.Context, activity string) error {
	err := RunActivity(ctx, activity, 1)
	return fmt.Errorf("charging the card: %w", err) // Blame: wrapped-activity, wrapped-other-activity, wrapped-activity-panic, wrapped-activity-that-wraps
}

func PayTwiceWrapped(ctx workflow.Context) error {
	return fmt.Errorf("placing the order: %w", Pay(ctx, "ChargeCard")) // Blame: wrapped-twice
}

func PayAndUndo(ctx workflow.Context) error {
	paying, undoing := RunActivity(ctx, "ChargeCard", 1), RunActivity(ctx, "ReserveStock", 1)
	return fmt.Errorf("paying: %w, and undoing: %w", paying, undoing) // Blame: wrapped-two-errors
}

func PayAndJoin(ctx workflow.Context) error {
	return errors.Join(RunActivity(ctx, "ChargeCard", 1), RunActivity(ctx, "ReserveStock", 1)) // Blame: joined-errors
}

func PayFormatted(ctx workflow.Context, activity string) error {
	return fmt.Errorf("charging the card: %v", RunActivity(ctx, activity, 1)) // Blame: formatted-activity, formatted-other-activity
}

func PayWithCause(ctx workflow.Context) error {
	err := RunActivity(ctx, "ChargeCard", 1)
	return temporal.NewApplicationErrorWithCause("the payment was declined", "PaymentDeclined", err) // Blame: application-error-with-cause
}

func Checkout(ctx workflow.Context, activity string) error {
	err := workflow.ExecuteChildWorkflow(ctx, Pay, activity).Get(ctx, nil)
	return fmt.Errorf("checking out: %w", err) // Blame: wrapped-child, wrapped-other-child
}

func CheckoutFormatted(ctx workflow.Context) error {
	err := workflow.ExecuteChildWorkflow(ctx, Pay, "ChargeCard").Get(ctx, nil)
	return fmt.Errorf("checking out: %v", err) // Blame: formatted-child
}

func Renew(ctx workflow.Context) error {
	err := workflow.ExecuteChildWorkflow(ctx, Checkout, "ChargeCard").Get(ctx, nil)
	return fmt.Errorf("renewing the subscription: %w", err) // Blame: wrapped-child-of-child
}

func BookCarrier(ctx workflow.Context) error {
	ctx = workflow.WithStartToCloseTimeout(Attempts(ctx, 1), time.Second)
	err := workflow.ExecuteActivity(ctx, CallCarrier).Get(ctx, nil)
	return fmt.Errorf("booking the carrier: %w", err) // Blame: wrapped-activity-timeout
}

func PayLocally(ctx workflow.Context) error {
	err := workflow.ExecuteLocalActivity(Attempts(ctx, 1), ChargeCard).Get(ctx, nil)
	return fmt.Errorf("charging the card: %w", err) // Blame: wrapped-local-activity
}

func RefundInWords(ctx workflow.Context, attempts int) error {
	return workflow.ExecuteActivity(Attempts(ctx, attempts), "Refund", "ten").Get(ctx, nil) // Blame: activity-wrong-input
}

func Restock(_ workflow.Context, count int) (int, error) { // Blame: workflow-wrong-input, unknown-workflow-type
	return count, nil
}
