package tests

import (
	"context"
	"errors"
	"os"
	"sync/atomic"
	"testing"
	"time"

	"example.com/shop/shop"
	"github.com/stretchr/testify/require"
	"go.temporal.io/api/enums/v1"
	"go.temporal.io/api/workflowservice/v1"
	"go.temporal.io/sdk/activity"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/worker"
	"go.temporal.io/sdk/workflow"
	"google.golang.org/grpc"
)

// returns is a workflow that returns the result of an activity.
func returns[T any](name string) func(workflow.Context) (T, error) {
	return func(ctx workflow.Context) (value T, err error) {
		err = workflow.ExecuteActivity(shop.Attempts(ctx, 3), name).Get(ctx, &value)
		return value, err
	}
}

func TestAnActivityIsRetriedWithItsLastHeartbeat(t *testing.T) {
	s := shared(t)
	run := s.run(returns[int]("Import"), step{"Import", func(ctx context.Context) (rows int, err error) {
		if !activity.HasHeartbeatDetails(ctx) {
			activity.RecordHeartbeat(ctx, 70)
			return 0, errors.New("interrupted")
		}
		err = activity.GetHeartbeatDetails(ctx, &rows)
		return rows, err
	}})
	require.Equal(t, 70, result[int](s, run))
}

func TestTheErrorOfAnActivityKeepsItsType(t *testing.T) {
	s := shared(t)
	var cause *temporal.ApplicationError
	require.ErrorAs(t, s.run(returns[int]("CheckCredit")).Get(s.ctx, nil), &cause)
	require.Equal(t, "CreditError", cause.Type())
}

func TestAClientCompletesAnActivity(t *testing.T) {
	s, tokens := shared(t), make(chan []byte, 1)
	run := s.run(returns[string]("Ask"), step{"Ask", func(ctx context.Context) (string, error) {
		tokens <- activity.GetInfo(ctx).TaskToken
		return "", activity.ErrResultPending
	}})
	require.NoError(t, s.CompleteActivity(s.ctx, next(s, tokens), "yes", nil))
	require.Equal(t, "yes", result[string](s, run))
}

func TestALocalActivityOutlastsWorkflowTasks(t *testing.T) {
	s, finish := shared(t), make(chan string, 1)
	s.work(worker.Options{}, named{"Slow", func(ctx workflow.Context) (value string, err error) {
		slow := func(context.Context) (string, error) { return <-finish, nil }
		err = workflow.ExecuteLocalActivity(shop.Attempts(ctx, 1), slow).Get(ctx, &value)
		return value, err
	}})
	run := s.startWith(client.StartWorkflowOptions{ID: s.id, WorkflowTaskTimeout: 3 * time.Second}, "Slow")
	s.event(s.id, enums.EVENT_TYPE_WORKFLOW_TASK_COMPLETED)
	finish <- "done"
	close(finish)
	require.Equal(t, "done", result[string](s, run))
}

func TestWhichWorkersGetEagerActivities(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		options worker.Options
		eager   int32
	}{
		"default":      {worker.Options{}, 1},
		"worker-limit": {worker.Options{WorkerActivitiesPerSecond: 100}, 1},
		"queue-limit":  {worker.Options{TaskQueueActivitiesPerSecond: 100}, 0},
		"switched-off": {worker.Options{DisableEagerActivities: true}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var eager atomic.Int32
			options := client.Options{HostPort: os.Getenv("STEADFAST_ADDRESS")}
			options.ConnectionOptions.DialOptions = []grpc.DialOption{countEager(&eager)}
			s := connect(t, options)
			s.work(c.options)
			require.NoError(t, s.start(shop.RunActivity, "Pack", 1).Get(s.ctx, nil))
			require.Equal(t, c.eager, eager.Load())
		})
	}
}

func countEager(count *atomic.Int32) grpc.DialOption {
	return grpc.WithChainUnaryInterceptor(
		func(ctx context.Context, method string, request, reply any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, options ...grpc.CallOption) error {
			err := invoke(ctx, method, request, reply, conn, options...)
			if completed, ok := reply.(*workflowservice.RespondWorkflowTaskCompletedResponse); ok {
				count.Add(int32(len(completed.ActivityTasks)))
			}
			return err
		})
}
