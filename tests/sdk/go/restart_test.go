package tests

import (
	"context"
	"slices"
	"testing"
	"time"

	"example.com/shop/shop"
	"github.com/stretchr/testify/require"
	"go.temporal.io/api/enums/v1"
	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/worker"
	"go.temporal.io/sdk/workflow"
)

// saga takes steps until one fails, and then undoes the others. It returns what it has done.
func saga(ctx workflow.Context) (done []string, _ error) {
	// A task that was lost with the server comes again after this timeout.
	ctx = workflow.WithStartToCloseTimeout(shop.Attempts(ctx, 0), 20*time.Second)
	for _, name := range words("reserve", "charge", "ship") {
		if workflow.ExecuteActivity(ctx, "Step", name).Get(ctx, nil) != nil {
			break
		}
		done = append(done, name)
	}
	for _, name := range slices.Backward(done) {
		if err := workflow.ExecuteActivity(ctx, "Step", "undo "+name).Get(ctx, nil); err != nil {
			return nil, err
		}
		done = append(done, "undo "+name)
	}
	return done, nil
}

func TestASagaSurvivesAKillDuringEachStep(t *testing.T) {
	own := ownServer(t)
	s := connect(t, own.options)
	steps := words("reserve", "charge", "ship", "undo charge", "undo reserve")
	begun, restarted := make(chan string, 100), map[string]chan struct{}{}
	for _, name := range steps {
		restarted[name] = make(chan struct{})
	}
	s.work(worker.Options{}, saga, step{"Step", func(_ context.Context, name string) error {
		begun <- name
		<-restarted[name]
		if name == "ship" {
			return temporal.NewNonRetryableApplicationError("no carrier", "NoCarrier", nil)
		}
		return nil
	}})
	run := s.start(saga)

	// A step may run again until its end is recorded, which is before the next one begins.
	var ran []string
	for _, name := range steps {
		for !slices.Contains(ran, name) {
			ran = append(ran, next(s, begun))
		}
		own.kill()
		own.start(t)
		close(restarted[name])
	}
	require.Equal(t, words("reserve", "charge", "undo charge", "undo reserve"), result[[]string](s, run))
	for len(begun) > 0 {
		ran = append(ran, <-begun)
	}
	require.Equal(t, steps, slices.Compact(ran))
	require.Len(t, only(enums.EVENT_TYPE_ACTIVITY_TASK_SCHEDULED, s.history(t, s.id)), len(steps))
	s.replay(saga)
}
