package tests

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.temporal.io/api/enums/v1"
	"go.temporal.io/sdk/worker"
	"go.temporal.io/sdk/workflow"
)

const modelCalls = 12

// agent passes its whole conversation to each model call, and waits for a signal before it ends.
func agent(ctx workflow.Context) (length int, _ error) {
	ctx = workflow.WithStartToCloseTimeout(ctx, time.Hour)
	conversation := strings.Repeat("word ", 100_000)
	for range modelCalls {
		conversation += "more"
		if err := workflow.ExecuteActivity(ctx, "CallModel", conversation).Get(ctx, &length); err != nil {
			return 0, err
		}
	}
	workflow.GetSignalChannel(ctx, "finish").Receive(ctx, nil)
	return length, nil
}

func TestANewWorkerReplaysALeanHistory(t *testing.T) {
	s := shared(t)
	model := step{"CallModel", func(_ context.Context, conversation string) (int, error) { return len(conversation), nil }}
	stop := s.work(worker.Options{}, agent, model)
	run := s.start(agent)
	s.until(func(t *assert.CollectT) {
		require.Len(t, only(enums.EVENT_TYPE_WORKFLOW_TASK_COMPLETED, s.history(t, s.id)), modelCalls+1)
	})
	stop()

	s.work(worker.Options{}, agent, model)
	s.signal("finish", nil)
	require.Equal(t, 500_000+4*modelCalls, result[int](s, run))
	require.Empty(t, only(enums.EVENT_TYPE_WORKFLOW_TASK_FAILED, s.history(t, s.id)))
}
