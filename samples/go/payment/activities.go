package payment

import (
	"context"
	"fmt"

	"steadfast/samples/outside"
)

// ChargeCard asks the payment provider for the money. The provider takes it once for each idempotency key.
func ChargeCard(ctx context.Context, idempotencyKey string, order Order) (string, error) {
	first, err := outside.Once(idempotencyKey)
	if err != nil {
		return "", fmt.Errorf("ask the provider: %w", err)
	}
	text := "the provider knows this key, took nothing"
	if first {
		text = fmt.Sprintf("the provider took %.2f", float64(order.Cents)/100)
	}
	if err := outside.Note(ctx, order.ID, text); err != nil {
		return "", fmt.Errorf("note the charge: %w", err)
	}
	outside.Hold("charged:" + order.ID)
	return idempotencyKey, nil
}

// UpdateOrder marks the order as paid.
func UpdateOrder(ctx context.Context, order, charge string) error {
	outside.Hold("updating:" + order)
	if _, err := outside.Once("paid-" + order); err != nil {
		return fmt.Errorf("mark %s as paid: %w", order, err)
	}
	return outside.Note(ctx, order, "marked as paid by "+charge)
}
