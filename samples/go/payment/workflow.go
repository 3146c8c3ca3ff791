// Package payment charges a card, then marks the order as paid. If the worker dies between the two steps, another worker
// continues with the second step and does not repeat the first.
package payment

import (
	"fmt"
	"time"

	"go.temporal.io/sdk/activity"
	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/worker"
	"go.temporal.io/sdk/workflow"
)

// WorkflowType is the name under which clients start the workflow.
const WorkflowType = "payment"

// Order is an order to be paid.
type Order struct {
	ID    string `json:"id"`
	Cents int    `json:"cents"`
}

// Receipt is a paid order.
type Receipt struct {
	Order  string `json:"order"`
	Charge string `json:"charge"`
}

// Workflow charges an order's card once.
func Workflow(ctx workflow.Context, order Order) (Receipt, error) {
	ctx = workflow.WithActivityOptions(ctx, workflow.ActivityOptions{
		// If a worker dies, the server retries its activity after this timeout. It is short to keep the demo quick.
		StartToCloseTimeout: 3 * time.Second,
		RetryPolicy:         &temporal.RetryPolicy{InitialInterval: 200 * time.Millisecond},
	})

	// The key comes from the order, so every attempt sends the same one.
	var charge string
	if err := workflow.ExecuteActivity(ctx, ChargeCard, "charge-"+order.ID, order).Get(ctx, &charge); err != nil {
		return Receipt{}, fmt.Errorf("charge the card: %w", err)
	}
	if err := workflow.ExecuteActivity(ctx, UpdateOrder, order.ID, charge).Get(ctx, nil); err != nil {
		return Receipt{}, fmt.Errorf("update the order: %w", err)
	}
	return Receipt{Order: order.ID, Charge: charge}, nil
}

// Register adds the workflow and its activities to a worker, under the names that they have in all languages.
func Register(w worker.Registry) {
	w.RegisterWorkflowWithOptions(Workflow, workflow.RegisterOptions{Name: WorkflowType})
	w.RegisterActivityWithOptions(ChargeCard, activity.RegisterOptions{Name: "chargeCard"})
	w.RegisterActivityWithOptions(UpdateOrder, activity.RegisterOptions{Name: "updateOrder"})
}
