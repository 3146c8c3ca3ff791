package tests

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"slices"
	"strings"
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
	"go.temporal.io/sdk/activity"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/log"
	"go.temporal.io/sdk/worker"
	"go.temporal.io/sdk/workflow"
)

var patience = flag.Duration("patience", 2*time.Minute, "how long a test waits for one condition")

// apartQueue is the variable that gives the process of workApart its task queue.
const apartQueue = "WORKER_QUEUE"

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
	ctx, cancel := context.WithTimeout(context.Background(), 4**patience)
	t.Cleanup(cancel)
	s := &scene{T: t, ctx: ctx, options: options, id: cmp.Or(os.Getenv(apartQueue), "go-"+uuid.NewString())}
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
	require.EventuallyWithT(s, check, *patience, 300*time.Millisecond)
}

// named is a workflow under another name than that of its function.
type named struct {
	name string
	code any
}

// step is an activity with a name.
type step named

// newWorker knows the shop's activities and children, and `more`: workflows and steps.
func newWorker(c client.Client, queue string, options worker.Options, more ...any) worker.Worker {
	if options.DeadlockDetectionTimeout == 0 {
		options.DeadlockDetectionTimeout = time.Hour // A busy machine is no deadlock.
	}
	w := worker.New(c, queue, options)
	for _, code := range shop.Activities {
		w.RegisterActivity(code)
	}
	if !options.DisableWorkflowWorker {
		more = slices.Concat(shop.Children, more)
	}
	for _, code := range more {
		switch code := code.(type) {
		case step:
			w.RegisterActivityWithOptions(code.code, activity.RegisterOptions{Name: code.name})
		case named:
			w.RegisterWorkflowWithOptions(code.code, workflow.RegisterOptions{Name: code.name})
		default:
			w.RegisterWorkflowWithOptions(code, workflow.RegisterOptions{DisableAlreadyRegisteredCheck: true})
		}
	}
	return w
}

// work runs a worker on the test's queue until the test ends or stops it.
func (s *scene) work(options worker.Options, more ...any) (stop func()) {
	w := newWorker(s.Client, s.id, options, more...)
	require.NoError(s, w.Start())
	stop = sync.OnceFunc(w.Stop)
	s.Cleanup(stop)
	return stop
}

// run starts a worker and a workflow that is a closure.
func (s *scene) run(code any, steps ...any) client.WorkflowRun {
	s.work(worker.Options{}, append(steps, named{"Closure", code})...)
	return s.start("Closure")
}

// workApart runs a worker in a process of its own, which a test can kill. Also, the SDK writes all stack traces of a process
// into one buffer without a lock. The process runs the same test up to this call, so nothing with an effect may come before it.
func (s *scene) workApart(options worker.Options, more ...any) (kill func()) {
	if os.Getenv(apartQueue) != "" {
		s.work(options, more...)
		_, _ = io.ReadAll(os.Stdin) // It closes when the parent ends.
		os.Exit(1)
	}
	process := exec.Command(os.Args[0], "-test.run=^"+strings.ReplaceAll(s.Name(), "/", "$/^")+"$")
	process.Env = append(os.Environ(), apartQueue+"="+s.id)
	process.Stdout, process.Stderr = os.Stdout, os.Stderr
	_, err := process.StdinPipe()
	require.NoError(s, err)
	return spawn(s.T, process)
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

// next waits for a value of a channel.
func next[T any](s *scene, values <-chan T) (value T) {
	s.Helper()
	select {
	case value = <-values:
	case <-time.After(*patience):
		s.Fatal("nothing has arrived")
	}
	return value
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
		var others []enums.EventType
		for _, first = range s.history(t, id) {
			if first.EventType == kind {
				return
			}
			others = append(others, first.EventType)
		}
		t.Errorf("no event %v among %v", kind, others)
	})
	return first
}

func (s *scene) packed() { s.seen(enums.EVENT_TYPE_ACTIVITY_TASK_COMPLETED) }

// seen waits until the workflow's code has seen an event of a kind, and rests.
func (s *scene) seen(kind enums.EventType) {
	s.event(s.id, kind)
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
