package tests

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"slices"
	"sync"
	"testing"
	"time"

	"example.com/shop/shop"
	"github.com/google/uuid"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.temporal.io/api/enums/v1"
	"go.temporal.io/api/history/v1"
	"go.temporal.io/api/workflowservice/v1"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/log"
	"go.temporal.io/sdk/worker"
	"go.temporal.io/sdk/workflow"
)

// patience only ends a test that would wait for ever.
const patience = 90 * time.Second

var quiet = log.NewStructuredLogger(slog.New(slog.DiscardHandler))

// scene is what one test has: a client, and a name of its own for a task queue and a workflow.
type scene struct {
	*testing.T
	client.Client
	ctx     context.Context
	options client.Options
	id      string
}

// shared makes a parallel test on the server that all tests share.
func shared(t *testing.T) *scene {
	t.Parallel()
	return connect(t, client.Options{HostPort: os.Getenv("STEADFAST_ADDRESS")})
}

func connect(t *testing.T, options client.Options) *scene {
	options.Logger = quiet
	ctx, cancel := context.WithTimeout(context.Background(), 2*patience)
	t.Cleanup(cancel)
	s := &scene{T: t, ctx: ctx, options: options, id: "go-" + uuid.NewString()}
	s.until(func(t *assert.CollectT) {
		var err error
		s.Client, err = client.DialContext(ctx, options)
		require.NoError(t, err)
	})
	t.Cleanup(s.Close)
	return s
}

// until repeats assertions until they hold.
func (s *scene) until(check func(*assert.CollectT)) {
	s.Helper()
	require.EventuallyWithT(s, check, patience, 200*time.Millisecond)
}

func (s *scene) must(_ any, err error) {
	s.Helper()
	require.NoError(s, err)
}

// named is a workflow under another name than that of its function.
type named struct {
	name string
	code any
}

// newWorker knows the shop's activities and children, and these workflows.
func newWorker(c client.Client, queue string, options worker.Options, workflows ...any) worker.Worker {
	if options.DeadlockDetectionTimeout == 0 {
		options.DeadlockDetectionTimeout = patience
	}
	w := worker.New(c, queue, options)
	for _, activity := range shop.Activities {
		w.RegisterActivity(activity)
	}
	for _, code := range slices.Concat(shop.Children, workflows) {
		entry, ok := code.(named)
		if !ok {
			entry.code = code
		}
		w.RegisterWorkflowWithOptions(entry.code, workflow.RegisterOptions{Name: entry.name, DisableAlreadyRegisteredCheck: true})
	}
	return w
}

// serve runs a worker until the test ends or stops it.
func (s *scene) serve(w worker.Worker) (stop func()) {
	require.NoError(s, w.Start())
	stop = sync.OnceFunc(w.Stop)
	s.Cleanup(stop)
	return stop
}

func (s *scene) work(options worker.Options, workflows ...any) (stop func()) {
	return s.serve(newWorker(s.Client, s.id, options, workflows...))
}

// sessionProcess runs a worker for sessions in a process of its own: this program, which TestMain then turns into one.
func (s *scene) sessionProcess() (kill func()) {
	process := exec.Command(os.Args[0])
	process.Env = append(os.Environ(), "SESSION_QUEUE="+s.id, "STEADFAST_ADDRESS="+s.options.HostPort)
	process.Stderr = os.Stderr
	return spawn(s.T, process)
}

func TestMain(m *testing.M) {
	queue := os.Getenv("SESSION_QUEUE")
	if queue == "" {
		os.Exit(m.Run())
	}
	c, err := client.Dial(client.Options{HostPort: os.Getenv("STEADFAST_ADDRESS"), Logger: quiet})
	if err == nil {
		w := worker.New(c, queue, worker.Options{EnableSessionWorker: true, DisableWorkflowWorker: true})
		w.RegisterActivity(shop.Pack)
		err = w.Run(nil)
	}
	fmt.Fprintln(os.Stderr, "the worker for sessions has ended:", err)
}

func spawn(t *testing.T, process *exec.Cmd) (kill func()) {
	require.NoError(t, process.Start())
	kill = sync.OnceFunc(func() {
		_ = process.Process.Kill()
		_ = process.Wait()
	})
	t.Cleanup(kill)
	return kill
}

func (s *scene) start(code any, args ...any) client.WorkflowRun {
	return s.startWith(client.StartWorkflowOptions{ID: s.id}, code, args...)
}

// startWith starts a workflow on the test's queue. It is terminated when the test ends.
func (s *scene) startWith(options client.StartWorkflowOptions, code any, args ...any) client.WorkflowRun {
	options.TaskQueue = s.id
	run, err := s.ExecuteWorkflow(s.ctx, options, code, args...)
	require.NoError(s, err)
	s.Cleanup(func() { _ = s.TerminateWorkflow(s.ctx, run.GetID(), "", "the test has ended") })
	return run
}

func result[T any](s *scene, run client.WorkflowRun) (value T) {
	s.Helper()
	require.NoError(s, run.Get(s.ctx, &value))
	return value
}

func (s *scene) signal(name string, value any) {
	require.NoError(s, s.SignalWorkflow(s.ctx, s.id, "", name, value))
}

func query[T any](s *scene, name string) (value T) {
	s.Helper()
	answer, err := s.QueryWorkflow(s.ctx, s.id, "", name)
	require.NoError(s, err)
	require.NoError(s, answer.Get(&value))
	return value
}

func (s *scene) history(t require.TestingT, id string) (events []*history.HistoryEvent) {
	for pages := s.GetWorkflowHistory(s.ctx, id, "", false, enums.HISTORY_EVENT_FILTER_TYPE_ALL_EVENT); pages.HasNext(); {
		event, err := pages.Next()
		require.NoError(t, err)
		events = append(events, event)
	}
	return events
}

func only(kind enums.EventType, events []*history.HistoryEvent) []*history.HistoryEvent {
	return slices.DeleteFunc(events, func(event *history.HistoryEvent) bool { return event.EventType != kind })
}

// event waits for the first event of a kind.
func (s *scene) event(id string, kind enums.EventType) (first *history.HistoryEvent) {
	s.Helper()
	s.until(func(t *assert.CollectT) {
		events := only(kind, s.history(t, id))
		require.NotEmpty(t, events, "no event %v", kind)
		first = events[0]
	})
	return first
}

// packed waits until the workflow's code has seen the result of an activity.
func (s *scene) packed() {
	s.event(s.id, enums.EVENT_TYPE_ACTIVITY_TASK_COMPLETED)
	s.until(func(t *assert.CollectT) {
		events := s.history(t, s.id)
		require.Equal(t, enums.EVENT_TYPE_WORKFLOW_TASK_COMPLETED, events[len(events)-1].EventType)
	})
}

// listed waits until a filter finds the workflow.
func (s *scene) listed(filter string) {
	s.Helper()
	s.until(func(t *assert.CollectT) {
		list, err := s.ListWorkflow(s.ctx, &workflowservice.ListWorkflowExecutionsRequest{Query: fmt.Sprintf("WorkflowId = %q AND %s", s.id, filter)})
		require.NoError(t, err)
		require.Len(t, list.Executions, 1)
	})
}
