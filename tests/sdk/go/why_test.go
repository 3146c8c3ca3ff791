package tests

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"example.com/shop/shop"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.temporal.io/api/workflowservice/v1"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/worker"
	"go.temporal.io/sdk/workflow"
)

// noise belongs to Go or to the SDK, and tells the user nothing.
var noise = words("func1", "lockSlow", "scheduledEventID", "wrapError", "joinError", "internalSessionCreationActivity")

// advice is what the whole answer must have and must not have, in the situations where the usual advice would mislead.
var advice = map[string]struct{ has, lacks []string }{
	"nondeterminism-other-activity": {nil, words("event 4")}, // Pack is event 5.
	"early-signal":                  {words("payment", "later"), words("names no handler", "Send it again under the right name.")},
	"session-without-worker":        {words("EnableSessionWorker"), words("Start a worker for")},
	"session-creation-fails":        {words("EnableSessionWorker"), nil},
}

func (s *scene) why(t require.TestingT, id string) string {
	return steadfast(t, "why", id, "--address", s.options.HostPort)
}

func TestWhyNamesTheCause(t *testing.T) {
	t.Parallel()
	for _, c := range situations {
		t.Run(c.name, func(t *testing.T) {
			s, at := shared(t), blamed(t, c.name)
			c.happen(s)
			var answer string
			s.until(func(t *assert.CollectT) {
				answer = s.why(t, s.id)
				c.check(t, answer, at)
			})
			t.Log(answer)
		})
	}
}

func (c situation) check(t *assert.CollectT, answer string, at place) {
	first, _, _ := strings.Cut(answer, "\n")
	has(t, first, c.says...)
	lacks(t, first, noise...)
	assert.LessOrEqual(t, max(strings.Count(first, expired), strings.Count(first, down)), 1, "it repeats the error: %s", first)
	has(t, answer, advice[c.name].has...)
	lacks(t, answer, advice[c.name].lacks...)
	if c.name == "busy-loop" {
		// The worker interrupts the loop at any instruction, and the compiler gives one of them the line of the function.
		assert.Regexp(t, fmt.Sprintf(`%s, line (%d|%d)\b`, at.function, at.line-1, at.line), first)
		return
	}
	switch line := fmt.Sprint("line ", at.line); c.kind {
	case panics:
		has(t, first, at.function, line)
	case waits:
		has(t, answer, at.function, line)
	}
}

func has(t assert.TestingT, text string, words ...string) {
	for _, word := range words {
		assert.Contains(t, text, word)
	}
}

func lacks(t assert.TestingT, text string, words ...string) {
	for _, word := range words {
		assert.NotContains(t, text, word)
	}
}

// bug is the code of a workflow that goes wrong.
type bug = func(workflow.Context) error

func given[T any](code func(workflow.Context, T) error, input T) bug {
	return func(ctx workflow.Context) error { return code(ctx, input) }
}

func emptyOrder(code func(workflow.Context, shop.Order) (string, error)) bug {
	return func(ctx workflow.Context) error {
		_, err := code(ctx, shop.Order{})
		return err
	}
}

// afterPacking moves a bug to other event ids.
func afterPacking(code bug) bug {
	return func(ctx workflow.Context) error {
		_ = shop.RunActivity(ctx, "Pack", 1)
		return code(ctx)
	}
}

func TestEachBugIsOneGroup(t *testing.T) {
	t.Parallel()
	for name, bugs := range map[string][2]bug{
		"wrapped-activity":   {given(shop.Pay, "ChargeCard"), given(shop.Pay, "ReserveStock")},
		"formatted-activity": {given(shop.PayFormatted, "ChargeCard"), given(shop.PayFormatted, "ReserveStock")},
		"wrapped-child":      {given(shop.Checkout, "ChargeCard"), given(shop.Checkout, "ReserveStock")},
		"panic":              {shop.CheckOrder, shop.ApplyDiscount},
		"nil-pointer":        {emptyOrder(shop.GreetCustomer), emptyOrder(shop.AddressParcel)},
		"deadlock":           {shop.LockTwice, shop.PauseNatively},
	} {
		t.Run(name, func(t *testing.T) {
			s, options := shared(t), worker.Options{}
			if name == "deadlock" {
				options.DeadlockDetectionTimeout = 2 * time.Second
			}
			s.grouped(options, map[string]bug{"first": bugs[0], "again": afterPacking(bugs[0]), "other": bugs[1]})
		})
	}
}

// grouped runs three workflows of one type, of which "first" and "again" have the same bug.
func (s *scene) grouped(options worker.Options, bugs map[string]bug) {
	s.workApart(options, named{s.id, func(ctx workflow.Context, which string) error { return bugs[which](ctx) }})
	for which := range bugs {
		s.startWith(client.StartWorkflowOptions{ID: s.id + which}, s.id, which)
		s.until(func(t *assert.CollectT) { require.Regexp(t, "fail|blocks", s.why(t, s.id+which)) }) // One trace at a time.
	}
	filter := fmt.Sprintf("WorkflowType = %q AND SteadfastProblem IS NOT NULL GROUP BY SteadfastProblemError", s.id)
	s.until(func(t *assert.CollectT) {
		count, err := s.CountWorkflow(s.ctx, &workflowservice.CountWorkflowExecutionsRequest{Query: filter})
		require.NoError(t, err)
		var sizes []int64
		for _, group := range count.Groups {
			sizes = append(sizes, group.Count)
		}
		require.ElementsMatch(t, []int64{2, 1}, sizes, "%v", count.Groups)
		assert.Regexp(t, "Another workflow .* for the same reason", s.why(t, s.id+"first"))
		lacks(t, s.why(t, s.id+"other"), "for the same reason")
	})
}
