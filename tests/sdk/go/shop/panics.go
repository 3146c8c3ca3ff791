package shop

import (
	"regexp"
	"sync"
	"sync/atomic"
	"time"

	"github.com/google/uuid"
	"go.temporal.io/sdk/workflow"
)

type Order struct {
	Items    []string
	Customer *struct{ Name string }
}

func CheckOrder(workflow.Context) error {
	panic("the order has no items") // Blame: panic
}

func GreetCustomer(_ workflow.Context, order Order) (string, error) {
	return order.Customer.Name, nil // Blame: nil-pointer
}

func AddressParcel(_ workflow.Context, order Order) (string, error) {
	return "to " + order.Customer.Name, nil // Blame: nil-pointer-elsewhere
}

func PickItem(_ workflow.Context, order Order) (string, error) {
	return order.Items[2], nil // Blame: index-out-of-range
}

func ApplyDiscount(ctx workflow.Context) error {
	return workflow.Await(ctx, func() bool {
		panic("the discount is negative") // Blame: panic-in-closure
	})
}

func SplitParcels(ctx workflow.Context) error {
	selector := workflow.NewSelector(ctx)
	selector.AddDefault(func() {
		_ = workflow.Await(ctx, func() bool {
			panic("the parcel is too heavy") // Blame: panic-in-nested-closure
		})
	})
	selector.Select(ctx)
	return nil
}

type Cart struct{ items int }

func (c *Cart) Average(cents int) int {
	return cents / c.items // Blame: panic-in-method
}

func PriceCart(workflow.Context) (int, error) { return new(Cart).Average(100), nil }

func convert[T any](value any) T {
	return value.(T) // Blame: panic-in-generic-function
}

func ReadQuantity(workflow.Context) (int, error) { return convert[int]("three"), nil }

func NotifyAll(ctx workflow.Context) error {
	workflow.Go(ctx, func(workflow.Context) {
		panic("nobody to notify") // Blame: panic-in-coroutine
	})
	return forever(ctx)
}

func TakeCoupons(ctx workflow.Context) error {
	selector := workflow.NewSelector(ctx)
	selector.AddReceive(workflow.GetSignalChannel(ctx, "coupon"), func(workflow.ReceiveChannel, bool) {
		panic("the coupon is unknown") // Blame: panic-in-signal-handler
	})
	selector.Select(ctx)
	return nil
}

func TakeAddresses(ctx workflow.Context) error {
	if err := workflow.SetUpdateHandler(ctx, "move", changeAddress); err != nil {
		return err
	}
	return forever(ctx)
}

func changeAddress(workflow.Context) error {
	panic("the address has no street") // Blame: panic-in-update-handler
}

func MatchPostcode(workflow.Context) (bool, error) {
	return regexp.MustCompile("[0-9").MatchString("10115"), nil // Blame: panic-in-standard-library
}

func ParseVoucher(workflow.Context) (string, error) {
	return uuid.MustParse("voucher").String(), nil // Blame: panic-in-module
}

func LockTwice(workflow.Context) error {
	var stock sync.Mutex
	stock.Lock()
	stock.Lock() // Blame: blocks-on-mutex
	return nil
}

func PauseNatively(workflow.Context) error {
	time.Sleep(time.Hour) // Blame: blocks-in-sleep
	return nil
}

func ReceiveNatively(workflow.Context) error {
	return <-make(chan error) // Blame: blocks-on-native-channel
}

// restocked is never set.
var restocked atomic.Bool

func Spin(workflow.Context) error {
	for !restocked.Load() { // Blame: busy-loop
	}
	return nil
}

func forever(ctx workflow.Context) error { return workflow.Await(ctx, func() bool { return false }) }
