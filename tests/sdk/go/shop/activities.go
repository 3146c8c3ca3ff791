// Package shop is the application of the tests: workflows and activities as a Go team writes them, many with a bug.
// A comment "Blame: NAME" marks the line that causes the situation NAME of situations_test.go.
package shop

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"go.temporal.io/sdk/activity"
	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/workflow"
)

// Activities are those that each worker of the tests knows.
var Activities = []any{Pack, ChargeCard, ReserveStock, CheckCredit, PrintLabel, LoadPrices, CallCarrier, Refund, Flaky}

// Attempts gives activities and local activities this many attempts. Zero means no limit.
func Attempts(ctx workflow.Context, attempts int) workflow.Context {
	policy := &temporal.RetryPolicy{MaximumAttempts: int32(attempts), InitialInterval: 200 * time.Millisecond}
	ctx = workflow.WithLocalActivityOptions(ctx, workflow.LocalActivityOptions{StartToCloseTimeout: time.Hour, RetryPolicy: policy})
	return workflow.WithActivityOptions(ctx, workflow.ActivityOptions{StartToCloseTimeout: time.Hour, RetryPolicy: policy})
}

func RunActivity(ctx workflow.Context, name string, attempts int) error {
	return workflow.ExecuteActivity(Attempts(ctx, attempts), name).Get(ctx, nil) // Blame: unknown-activity-type, activity-runs
}

func Pack(context.Context) (string, error) { return "packed", nil }

func ChargeCard(context.Context) error {
	return errors.New("card has expired") // Blame: activity-error
}

func ReserveStock(context.Context) error { return errors.New("database is down") }

type CreditError struct{ Missing int }

func (e *CreditError) Error() string { return fmt.Sprintf("credit is short by %d euros", e.Missing) }

func CheckCredit(context.Context) error {
	return &CreditError{Missing: 40} // Blame: activity-custom-error
}

func PrintLabel(context.Context) error {
	var printed map[string]bool
	printed["label"] = true // Blame: activity-panic
	return nil
}

func LoadPrices(context.Context) error {
	_, err := os.ReadFile("/no/prices.csv")
	return fmt.Errorf("loading the prices: %w", err) // Blame: activity-wraps-its-error
}

// CallCarrier gets no answer.
func CallCarrier(ctx context.Context) error {
	<-activity.GetWorkerStopChannel(ctx)
	return nil
}

func Refund(_ context.Context, cents int) (int, error) { return cents, nil }

// Flaky succeeds at its third attempt.
func Flaky(ctx context.Context) (int32, error) {
	if attempt := activity.GetInfo(ctx).Attempt; attempt >= 3 {
		return attempt, nil
	}
	return 0, errors.New("not yet")
}
