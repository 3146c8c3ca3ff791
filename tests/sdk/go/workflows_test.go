package tests

import (
	"context"
	"errors"
	"math"
	"testing"
	"time"

	"example.com/shop/shop"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.temporal.io/api/enums/v1"
	"go.temporal.io/api/operatorservice/v1"
	"go.temporal.io/api/workflowservice/v1"
	"go.temporal.io/sdk/activity"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/worker"
	"go.temporal.io/sdk/workflow"
)

// counter adds what the update "add" brings, until the signal "stop".
func counter(ctx workflow.Context) (total int, _ error) {
	add := func(_ workflow.Context, amount int) (int, error) {
		total += amount
		return total, nil
	}
	positive := func(amount int) error {
		if amount <= 0 {
			return errors.New("not positive")
		}
		return nil
	}
	err := errors.Join(
		workflow.SetQueryHandler(ctx, "total", func() (int, error) { return total, nil }),
		workflow.SetUpdateHandlerWithOptions(ctx, "add", add, workflow.UpdateHandlerOptions{Validator: positive}))
	workflow.GetSignalChannel(ctx, "stop").Receive(ctx, nil)
	return total, err
}

func (s *scene) add(amount int) (total int, _ error) {
	update, err := s.UpdateWorkflow(s.ctx, client.UpdateWorkflowOptions{
		WorkflowID: s.id, UpdateName: "add", Args: []any{amount}, WaitForStage: client.WorkflowUpdateStageCompleted})
	require.NoError(s, err)
	err = update.Get(s.ctx, &total)
	return total, err
}

func TestUpdatesQueriesAndSignalsReachAWorkflowOnAnotherWorker(t *testing.T) {
	s := shared(t)
	stop := s.work(worker.Options{}, counter)
	run := s.start(counter)
	total, err := s.add(3)
	require.NoError(t, err)
	require.Equal(t, 3, total)
	stop()

	s.work(worker.Options{}, counter)
	_, err = s.add(-1)
	require.ErrorContains(t, err, "not positive")
	require.Equal(t, 3, query[int](s, "total"))
	s.signal("stop", nil)
	require.Equal(t, 3, result[int](s, run))
	require.Equal(t, 3, query[int](s, "total"))
	s.replay(counter)
}

func TestAnUpdateStartsAWorkflow(t *testing.T) {
	s := shared(t)
	s.work(worker.Options{}, counter)
	options := client.StartWorkflowOptions{ID: s.id, TaskQueue: s.id, WorkflowIDConflictPolicy: enums.WORKFLOW_ID_CONFLICT_POLICY_FAIL}
	_, err := s.UpdateWithStartWorkflow(s.ctx, client.UpdateWithStartWorkflowOptions{
		StartWorkflowOperation: s.NewWithStartWorkflowOperation(options, counter),
		UpdateOptions:          client.UpdateWorkflowOptions{UpdateName: "add", Args: []any{5}, WaitForStage: client.WorkflowUpdateStageCompleted},
	})
	require.NoError(t, err)
	s.signal("stop", nil)
	require.Equal(t, 5, result[int](s, s.GetWorkflow(s.ctx, s.id, "")))
}

func TestASignalWaitsUntilTheCodeAsksForIt(t *testing.T) {
	s := shared(t)
	s.work(worker.Options{}, shop.AwaitApproval)
	run, err := s.SignalWithStartWorkflow(s.ctx, s.id, "payment", nil, client.StartWorkflowOptions{TaskQueue: s.id}, shop.AwaitApproval)
	require.NoError(t, err)
	s.event(s.id, enums.EVENT_TYPE_WORKFLOW_TASK_COMPLETED)
	s.signal("approve", nil)
	require.NoError(t, run.Get(s.ctx, nil))
}

func TestTheShorterTimerFiresFirst(t *testing.T) {
	s := shared(t)
	slept := result[time.Duration](s, s.run(func(ctx workflow.Context) (time.Duration, error) {
		began, long := workflow.Now(ctx), workflow.NewTimer(ctx, math.MaxInt64)
		if err := workflow.Sleep(ctx, 100*time.Millisecond); err != nil || long.IsReady() {
			return 0, err
		}
		return workflow.Now(ctx).Sub(began), nil
	}))
	require.GreaterOrEqual(t, slept, 100*time.Millisecond)
}

func TestAParentSignalsItsChildAndGetsItsResult(t *testing.T) {
	s := shared(t)
	echo := named{"Echo", func(ctx workflow.Context) (word string, _ error) {
		workflow.GetSignalChannel(ctx, "word").Receive(ctx, &word)
		return word, nil
	}}
	require.Equal(t, "hello", result[string](s, s.run(func(ctx workflow.Context) (word string, err error) {
		child := workflow.ExecuteChildWorkflow(ctx, "Echo")
		err = errors.Join(child.SignalChildWorkflow(ctx, "word", "hello").Get(ctx, nil), child.Get(ctx, &word))
		return word, err
	}, echo)))
}

func countdown(ctx workflow.Context, left, runs int) (int, error) {
	if left == 0 {
		return runs, nil
	}
	return 0, workflow.NewContinueAsNewError(ctx, countdown, left-1, runs+1)
}

func TestAClientFollowsContinueAsNew(t *testing.T) {
	s := shared(t)
	s.work(worker.Options{}, countdown)
	require.Equal(t, 4, result[int](s, s.start(countdown, 3, 1)))
}

func TestCancellationReachesTheActivityOfAChild(t *testing.T) {
	s, begun := shared(t), make(chan bool, 1)
	beats := step{"Beat", func(ctx context.Context) error {
		for begun <- true; ctx.Err() == nil; time.Sleep(50 * time.Millisecond) {
			activity.RecordHeartbeat(ctx)
		}
		return ctx.Err()
	}}
	child := named{"Child", func(ctx workflow.Context) error {
		return workflow.ExecuteActivity(workflow.WithWaitForCancellation(shop.Attempts(ctx, 1), true), "Beat").Get(ctx, nil)
	}}
	s.work(worker.Options{MaxHeartbeatThrottleInterval: 200 * time.Millisecond}, beats, child, named{"Parent", func(ctx workflow.Context) error {
		options := workflow.ChildWorkflowOptions{WorkflowID: s.id + "-child", WaitForCancellation: true}
		return workflow.ExecuteChildWorkflow(workflow.WithChildOptions(ctx, options), "Child").Get(ctx, nil)
	}})
	run := s.start("Parent")
	next(s, begun)
	require.NoError(t, s.CancelWorkflow(s.ctx, s.id, ""))
	require.ErrorAs(t, run.Get(s.ctx, nil), new(*temporal.CanceledError))
	s.event(s.id+"-child", enums.EVENT_TYPE_ACTIVITY_TASK_CANCELED)
}

func TestAWorkflowKeepsItsVersionUnderNewCode(t *testing.T) {
	s := shared(t)
	stop := s.work(worker.Options{}, shop.Fulfil)
	old := s.start(shop.Fulfil)
	s.packed()
	stop()
	s.work(worker.Options{}, named{"Fulfil", func(ctx workflow.Context) (workflow.Version, error) {
		if version := workflow.GetVersion(ctx, "no-packing", workflow.DefaultVersion, 1); version == 1 {
			return version, nil
		}
		return workflow.DefaultVersion, shop.Fulfil(ctx)
	}})
	s.signal("approve", nil)
	assert.Equal(t, workflow.DefaultVersion, result[workflow.Version](s, old))
	assert.EqualValues(t, 1, result[workflow.Version](s, s.start("Fulfil")))
}

func TestSearchAttributesFindAWorkflow(t *testing.T) {
	s, stage := shared(t), temporal.NewSearchAttributeKeyKeyword("GoStage")
	s.until(func(t *assert.CollectT) {
		_, err := s.OperatorService().AddSearchAttributes(s.ctx, &operatorservice.AddSearchAttributesRequest{
			Namespace: "default", SearchAttributes: map[string]enums.IndexedValueType{stage.GetName(): stage.GetValueType()}})
		require.NoError(t, err)
		// Each node of a cluster learns of the attribute by itself.
		for range 3 {
			_, err = s.CountWorkflow(s.ctx, &workflowservice.CountWorkflowExecutionsRequest{Query: `GoStage = "new"`})
			require.NoError(t, err)
		}
	})
	s.startWith(client.StartWorkflowOptions{ID: s.id, TypedSearchAttributes: temporal.NewSearchAttributes(stage.ValueSet("new"))}, "Settle")
	s.listed(`GoStage = "new"`)
	s.work(worker.Options{}, named{"Settle", func(ctx workflow.Context) error {
		return workflow.UpsertTypedSearchAttributes(ctx, stage.ValueSet("paid"))
	}})
	s.listed(`GoStage = "paid" AND ExecutionStatus = "Completed"`)
}

func TestAScheduleStartsWorkflowsAndPauses(t *testing.T) {
	s := shared(t)
	s.work(worker.Options{}, countdown)
	schedule, err := s.ScheduleClient().Create(s.ctx, client.ScheduleOptions{
		ID:     s.id,
		Spec:   client.ScheduleSpec{Intervals: []client.ScheduleIntervalSpec{{Every: time.Second}}},
		Action: &client.ScheduleWorkflowAction{Workflow: countdown, Args: []any{0, 7}, TaskQueue: s.id},
	})
	require.NoError(t, err)
	defer func() { require.NoError(t, schedule.Delete(s.ctx)) }()
	var described *client.ScheduleDescription
	s.until(func(t *assert.CollectT) {
		described, err = schedule.Describe(s.ctx)
		require.NoError(t, err)
		require.GreaterOrEqual(t, len(described.Info.RecentActions), 2)
	})
	require.Equal(t, 7, result[int](s, s.GetWorkflow(s.ctx, described.Info.RecentActions[0].StartWorkflowResult.WorkflowID, "")))
	require.NoError(t, schedule.Pause(s.ctx, client.SchedulePauseOptions{}))
	described, err = schedule.Describe(s.ctx)
	require.NoError(t, err)
	require.True(t, described.Schedule.State.Paused)
}
