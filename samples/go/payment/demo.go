package payment

import (
	"context"
	"fmt"
	"strings"

	"go.temporal.io/sdk/client"

	"steadfast/samples/harness"
)

// Demo kills a worker while two orders are at different points. Neither is charged twice.
func Demo(ctx context.Context, stage *harness.Stage) error {
	between, during := stage.ID("order-1"), stage.ID("order-2")
	first, err := stage.StartWorker(ctx, "updating:"+between, "charged:"+during)
	if err != nil {
		return err
	}
	var runs [2]client.WorkflowRun
	for i, id := range []string{between, during} {
		if runs[i], err = stage.Start(ctx, WorkflowType, id, Order{ID: id, Cents: 4200}); err != nil {
			return err
		}
	}
	if err := first.Printed(ctx, "holding at updating:"+between, "holding at charged:"+during); err != nil {
		return err
	}
	stage.Say("order-1 is charged but not yet updated; order-2 is charged, but the server does not know it")
	stage.Kill(first)

	second, err := stage.StartWorker(ctx)
	if err != nil {
		return err
	}
	stage.Say("after their timeout of 3 s, the second worker gets the tasks of the first one")
	var receipts [2]Receipt
	for i, run := range runs {
		if err := run.Get(ctx, &receipts[i]); err != nil {
			return err
		}
	}

	checkOrders(stage, between, during, receipts)
	update, err := stage.LastAttempt(ctx, between, "updateOrder")
	if err != nil {
		return err
	}
	stage.Equal("order-1: the update that counts is attempt 2", int(update.Attempt), 2)
	stage.Equal("order-1: it ran on the second worker", update.Identity, second.Identity)
	return nil
}

func checkOrders(stage *harness.Stage, between, during string, receipts [2]Receipt) {
	asked := func(order string) []string { return stage.Calls(order, "chargeCard") }
	took := func(order string) int { return strings.Count(strings.Join(asked(order), "\n"), "the provider took") }
	stage.Equal("order-1: charged exactly once", took(between), 1)
	stage.Equal("order-1: the provider was asked exactly once", len(asked(between)), 1)
	stage.Equal("order-2: charged exactly once", took(during), 1)
	stage.Equal("order-2: the provider was asked again, with the same key", len(asked(during)), 2)
	for i, order := range []string{between, during} {
		stage.Equal(fmt.Sprintf("order-%d: updated once", i+1), len(stage.Calls(order, "updateOrder")), 1)
		stage.Equal(fmt.Sprintf("order-%d: receipt", i+1), receipts[i].Charge, "charge-"+order)
	}
}
