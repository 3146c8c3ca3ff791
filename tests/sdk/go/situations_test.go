package tests

import (
	"time"

	"example.com/shop/shop"
	"go.temporal.io/api/enums/v1"
	"go.temporal.io/api/failure/v1"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/worker"
)

// situation is a workflow that is stuck, has failed, or only seems to be stuck.
type situation struct {
	name, about string
	arise       func(*scene)
	kind        kind
	says        []string // The first sentence of `why` has these.
}

type kind int

const (
	panics        kind = iota // Its workflow task fails, and `why` names the line.
	taskFails                 // Its workflow task fails.
	activityFails             // Its activity fails again and again.
	fails                     // It has failed.
	waits                     // It waits for a signal, and `why` names the line.
	rests                     // It waits for something else.
)

const expired, down = "card has expired", "database is down"

func words(all ...string) []string { return all }

var situations = []situation{
	{"panic", "The workflow panics", runsApart(shop.CheckOrder), panics, words("the order has no items")},
	{"nil-pointer", "The workflow follows a nil pointer", runsApart(shop.GreetCustomer, shop.Order{}), panics, words("nil pointer")},
	{"nil-pointer-elsewhere", "Another workflow follows a nil pointer", runsApart(shop.AddressParcel, shop.Order{}), panics, words("nil pointer")},
	{"index-out-of-range", "The workflow reads past a slice", runsApart(shop.PickItem, shop.Order{}), panics, words("index out of range")},
	{"panic-in-closure", "A closure panics", runsApart(shop.ApplyDiscount), panics, words("the discount is negative")},
	{"panic-in-nested-closure", "A closure in a closure panics", runsApart(shop.SplitParcels), panics, words("the parcel is too heavy")},
	{"panic-in-method", "A method of *Cart divides by zero", runsApart(shop.PriceCart), panics, words("divide by zero")},
	{"panic-in-generic-function", "A generic function asserts a wrong type", runsApart(shop.ReadQuantity), panics, words("interface conversion")},
	{"panic-in-coroutine", "A coroutine of workflow.Go panics", runsApart(shop.NotifyAll), panics, words("nobody to notify")},
	{"panic-in-signal-handler", "The callback for a signal panics", signaled(shop.TakeCoupons, "coupon"), panics, words("the coupon is unknown")},
	{"panic-in-update-handler", "The handler of an update panics", updated(shop.TakeAddresses, "move"), panics, words("the address has no street")},
	{"panic-in-standard-library", "The workflow gives regexp.MustCompile a bad pattern", runsApart(shop.MatchPostcode), panics, words("regexp")},
	{"panic-in-module", "The workflow gives uuid.MustParse a bad text", runsApart(shop.ParseVoucher), panics, words("invalid UUID")},

	{"blocks-on-mutex", "The workflow locks a sync.Mutex twice", blocks(shop.LockTwice), panics, words("blocks")},
	{"blocks-in-sleep", "The workflow calls time.Sleep", blocks(shop.PauseNatively), panics, words("blocks")},
	{"blocks-on-native-channel", "The workflow receives from a native channel", blocks(shop.ReceiveNatively), panics, words("blocks")},
	{"busy-loop", "The workflow loops without yielding", blocks(shop.Spin), panics, words("blocks")},

	{"nondeterminism-other-activity", "New code runs ChargeCard where the history has Pack", becomes(shop.FulfilOtherActivity), taskFails, words("no longer matches", "Pack", "ChargeCard")},
	{"nondeterminism-timer-for-activity", "New code sleeps where the history has Pack", becomes(shop.FulfilWithTimer), taskFails, words("no longer matches")},
	{"nondeterminism-removed-activity", "New code leaves Pack out", becomes(shop.FulfilWithoutActivity), taskFails, words("no longer matches")},
	{"nondeterminism-added-activity", "New code adds ReserveStock after Pack", becomes(shop.FulfilWithMore), taskFails, words("no longer matches", "ReserveStock")},
	{"nondeterminism-added-side-effect", "New code adds a SideEffect", becomes(shop.FulfilWithSideEffect), taskFails, words("no longer matches")},
	{"unsupported-version", "New code has dropped the workflow's version of the change gift-wrap", becomes(shop.FulfilFromVersionTwo), taskFails, words("gift-wrap")},
	{"unknown-workflow-type", "The worker has not registered the workflow", unregistered, taskFails, words("knows the workflow type Restock")},

	{"unknown-activity-type", "The workflow runs ShipOrder, which the worker has not registered", retries(shop.RunActivity, "ShipOrder"), activityFails, words("knows the activity type ShipOrder")},
	{"activity-wrong-input", "The workflow passes a string to Refund, which takes an int", retries(shop.RefundInWords), activityFails, words("Refund", "decode")},
	{"activity-error", "An activity returns errors.New", retries(shop.RunActivity, "ChargeCard"), activityFails, words("ChargeCard", expired)},
	{"activity-custom-error", "An activity returns a *CreditError", retries(shop.RunActivity, "CheckCredit"), activityFails, words("CheckCredit", "credit is short")},
	{"activity-panic", "An activity writes to a nil map", retries(shop.RunActivity, "PrintLabel"), activityFails, words("PrintLabel", "nil map")},
	{"activity-wraps-its-error", "An activity wraps the error of os.ReadFile with %w", retries(shop.RunActivity, "LoadPrices"), activityFails, words("LoadPrices", "prices.csv", "no such file")},

	{"workflow-error", "The workflow returns errors.New", runs(shop.Reject), fails, words("the country is not served")},
	{"workflow-wrong-input", "The workflow takes an int and gets a string", misfed, fails, words("decode")},
	{"unwrapped-activity", "The workflow returns the error of ChargeCard as it is", runs(shop.Unwrapped), fails, words(expired)},
	{"wrapped-activity", "The workflow wraps the error of ChargeCard with %w", runs(shop.Pay, "ChargeCard"), fails, words(expired)},
	{"wrapped-other-activity", "The workflow wraps the error of ReserveStock with %w", runs(shop.Pay, "ReserveStock"), fails, words(down)},
	{"wrapped-activity-panic", "The workflow wraps the panic of PrintLabel with %w", runs(shop.Pay, "PrintLabel"), fails, words("nil map")},
	{"wrapped-activity-that-wraps", "The workflow wraps the wrapped error of LoadPrices with %w", runs(shop.Pay, "LoadPrices"), fails, words("prices.csv", "no such file")},
	{"wrapped-twice", "The workflow wraps the error of ChargeCard twice with %w", runs(shop.PayTwiceWrapped), fails, words(expired)},
	{"wrapped-two-errors", "The workflow wraps the errors of ChargeCard and ReserveStock with two %w", runs(shop.PayAndUndo), fails, words(expired)},
	{"joined-errors", "The workflow joins the errors of ChargeCard and ReserveStock with errors.Join", runs(shop.PayAndJoin), fails, words(expired)},
	{"formatted-activity", "The workflow formats the error of ChargeCard with %v", runs(shop.PayFormatted, "ChargeCard"), fails, words(expired)},
	{"formatted-other-activity", "The workflow formats the error of ReserveStock with %v", runs(shop.PayFormatted, "ReserveStock"), fails, words(down)},
	{"application-error-with-cause", "The workflow makes the error of ChargeCard the cause of its own", runs(shop.PayWithCause), fails, words("the payment was declined")},
	{"wrapped-child", "The workflow wraps with %w the error of a child whose ChargeCard failed", runs(shop.Checkout, "ChargeCard"), fails, words(expired)},
	{"wrapped-other-child", "The workflow wraps with %w the error of a child whose ReserveStock failed", runs(shop.Checkout, "ReserveStock"), fails, words(down)},
	{"formatted-child", "The workflow formats with %v the error of a child whose ChargeCard failed", runs(shop.CheckoutFormatted), fails, words(expired)},
	{"wrapped-child-of-child", "Three generations of workflows wrap the error of ChargeCard with %w", runs(shop.Renew), fails, words(expired)},
	{"wrapped-activity-timeout", "The workflow wraps the timeout of CallCarrier with %w", runs(shop.BookCarrier), fails, words("CallCarrier", "time")},
	{"wrapped-local-activity", "The workflow wraps the error of the local activity ChargeCard with %w", runs(shop.PayLocally), fails, words(expired)},
	{"session-creation-fails", "No worker has EnableSessionWorker, and the workflow wraps the timeout of CreateSession with %w", runs(shop.Render, time.Second, time.Hour), fails, words("session")},
	{"session-worker-died", "The worker of a session was killed, and the workflow wraps the error of the next activity with %w", sessionDies, fails, words("session")},

	{"waits-on-channel", "The workflow receives from the channel of the signal approve", runs(shop.AwaitApproval), waits, words("approve")},
	{"waits-in-selector", "The workflow selects between the signals accept and decline", runs(shop.AwaitDecision), waits, words("accept", "decline")},
	{"waits-in-await", "The workflow awaits a flag that a coroutine sets at the signal arrived", runs(shop.AwaitStock), waits, words("arrived")},
	{"waits-in-closure", "A closure in a closure receives the signal pickup", runs(shop.AwaitPickup), waits, words("pickup")},
	{"waits-in-session", "The workflow receives the signal approve while it has a session", inSession, waits, words("approve")},
	{"early-signal", "The workflow waits for approve, and has got payment, which it reads later", signaled(shop.AwaitApproval, "payment"), waits, words("approve")},
	{"waits-for-timer", "The workflow sleeps for 30 days", runs(shop.AwaitTrialEnd), rests, words("sleeps until")},
	{"activity-runs", "The workflow waits for CallCarrier, which takes long", runs(shop.RunActivity, "CallCarrier", 1), rests, words("CallCarrier", "running")},
	{"session-without-worker", "The workflow waits in CreateSession, and no worker has EnableSessionWorker", runs(shop.Render, time.Hour, time.Hour), rests, words("session")},
}

func runs(code any, args ...any) func(*scene) {
	return func(s *scene) {
		s.work(worker.Options{}, code)
		s.start(code, args...)
	}
}

func runsApart(code any, args ...any) func(*scene) {
	return func(s *scene) {
		s.workApart(worker.Options{}, code)
		s.start(code, args...)
	}
}

func signaled(code any, signal string) func(*scene) {
	return func(s *scene) {
		runsApart(code)(s)
		s.signal(signal, nil)
	}
}

func updated(code any, update string) func(*scene) {
	return func(s *scene) {
		runsApart(code)(s)
		s.event(s.id, enums.EVENT_TYPE_WORKFLOW_TASK_COMPLETED)
		// No answer ever comes.
		go s.UpdateWorkflow(s.ctx, client.UpdateWorkflowOptions{WorkflowID: s.id, UpdateName: update, WaitForStage: client.WorkflowUpdateStageAccepted})
	}
}

func blocks(code any) func(*scene) {
	return func(s *scene) {
		s.workApart(worker.Options{DeadlockDetectionTimeout: time.Second}, code)
		s.start(code)
	}
}

// becomes replaces the code of a waiting workflow, and wakes the workflow.
func becomes(code any) func(*scene) {
	return func(s *scene) {
		stop := s.work(worker.Options{}, shop.Fulfil)
		s.start(shop.Fulfil)
		s.packed()
		stop()
		s.work(worker.Options{}, named{"Fulfil", code})
		s.signal("wake", nil) // The SDK does not compare the history of a workflow that ends in the same task.
	}
}

func unregistered(s *scene) {
	s.work(worker.Options{})
	s.start(shop.Restock, 1)
}

func misfed(s *scene) {
	s.work(worker.Options{}, shop.Restock)
	s.start("Restock", "ten")
}

// retries runs a workflow whose last argument limits the attempts of its activity: without a limit, and with one attempt,
// because only then does a history have the failure.
func retries(code any, args ...any) func(*scene) {
	return func(s *scene) {
		runs(code, append(args, 0)...)(s)
		s.startWith(client.StartWorkflowOptions{ID: s.id + "-once"}, code, append(args, 1)...)
	}
}

func inSession(s *scene) {
	s.work(worker.Options{EnableSessionWorker: true}, shop.Render)
	s.start(shop.Render, time.Hour, time.Hour)
	s.packed()
}

func sessionDies(s *scene) {
	kill := s.workApart(worker.Options{EnableSessionWorker: true, DisableWorkflowWorker: true, MaxHeartbeatThrottleInterval: time.Second})
	s.work(worker.Options{LocalActivityWorkerOnly: true}, shop.Render)
	s.start(shop.Render, time.Hour, 20*time.Second)
	s.packed()
	kill()
	s.seen(enums.EVENT_TYPE_ACTIVITY_TASK_TIMED_OUT)
	s.signal("approve", nil)
}

// failure waits for what the worker reports. It is nil for a workflow that only waits.
func (c situation) failure(s *scene) *failure.Failure {
	switch c.kind {
	case panics, taskFails:
		return s.event(s.id, enums.EVENT_TYPE_WORKFLOW_TASK_FAILED).GetWorkflowTaskFailedEventAttributes().Failure
	case activityFails:
		return s.event(s.id+"-once", enums.EVENT_TYPE_ACTIVITY_TASK_FAILED).GetActivityTaskFailedEventAttributes().Failure
	case fails:
		return s.event(s.id, enums.EVENT_TYPE_WORKFLOW_EXECUTION_FAILED).GetWorkflowExecutionFailedEventAttributes().Failure
	}
	s.event(s.id, enums.EVENT_TYPE_WORKFLOW_TASK_COMPLETED)
	return nil
}

// happen brings the situation about, and records it.
func (c situation) happen(s *scene) {
	c.arise(s)
	if failure := c.failure(s); failure != nil {
		record(s.T, c.name, c.about, "failure", failure)
	} else {
		record(s.T, c.name, c.about, "stackTrace", query[string](s, client.QueryTypeStackTrace))
	}
}
