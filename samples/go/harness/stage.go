package harness

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"regexp"
	"strings"
	"time"

	"go.temporal.io/api/enums/v1"
	"go.temporal.io/api/history/v1"
	"go.temporal.io/api/serviceerror"
	"go.temporal.io/sdk/client"

	"steadfast/samples/outside"
)

var retryLine = regexp.MustCompile(`attempt ([2-9]|\d\d)`)

// Stage has the tools of a sample's demo: it starts and kills workers, starts workflows, and checks results.
type Stage struct {
	setting   Setting
	printer   printer
	result    Result
	workers   []*WorkerProcess
	workflows []string
}

// ID returns a workflow id that no other run of the demo uses.
func (s *Stage) ID(name string) string {
	return name + "-" + s.setting.Tag
}

// Say prints a message of the demo.
func (s *Stage) Say(text string) {
	s.printer.line("demo", text, cyan)
}

// Equal checks that two values are the same. If they are not, the sample continues and fails at its end.
func (s *Stage) Equal(what string, actual, expected any) {
	s.check(what, reflect.DeepEqual(actual, expected), fmt.Sprintf("expected %#v, found %#v", expected, actual))
}

func (s *Stage) check(what string, holds bool, detail string) {
	s.result.checks++
	if holds {
		s.printer.line("ok", what, green)
		return
	}
	s.result.failures = append(s.result.failures, what+": "+detail)
	s.printer.line("FAILED", what+": "+detail, red)
}

// StartWorker starts a worker process and waits until it polls. At the points in holdAt, its activities wait for ever.
func (s *Stage) StartWorker(ctx context.Context, holdAt ...string) (*WorkerProcess, error) {
	identity := fmt.Sprint("worker ", len(s.workers)+1)
	worker, err := startWorker(s.setting.Server, s.ID(s.result.name), identity, holdAt, func(line string) {
		text := strings.ReplaceAll(line, "-"+s.setting.Tag, "")
		if retryLine.MatchString(line) {
			s.printer.line(identity, text, yellow)
		} else if line != "ready" {
			s.printer.line(identity, text, plain)
		}
	})
	if err != nil {
		return nil, fmt.Errorf("start %s: %w", identity, err)
	}
	s.workers = append(s.workers, worker)
	if err := worker.Printed(ctx, "ready"); err != nil {
		return nil, err
	}
	s.printer.line(identity, fmt.Sprint("started, process ", worker.process.Pid), plain)
	return worker, nil
}

// Kill kills a worker, as a crash would.
func (s *Stage) Kill(worker *WorkerProcess) {
	worker.kill()
	s.result.kills++
	s.printer.line(worker.Identity, fmt.Sprintf("KILLED (kill -9 %d)", worker.process.Pid), red)
}

// Start starts a workflow on this sample's task queue.
func (s *Stage) Start(ctx context.Context, workflowType, id string, input any) (client.WorkflowRun, error) {
	options := client.StartWorkflowOptions{ID: id, TaskQueue: s.ID(s.result.name), WorkflowExecutionTimeout: time.Hour}
	run, err := s.setting.Client.ExecuteWorkflow(ctx, options, workflowType, input)
	if err != nil {
		return nil, fmt.Errorf("start %s: %w", id, err)
	}
	s.workflows = append(s.workflows, id)
	s.Say("started a workflow as " + id)
	return run, nil
}

// Calls returns the texts of the requests about a subject: those of one activity, or of all if its name is empty.
func (s *Stage) Calls(subject, activity string) (texts []string) {
	for _, call := range s.allCalls() {
		if call.Subject == subject && (activity == "" || call.Activity == activity) {
			texts = append(texts, call.Text)
		}
	}
	return texts
}

func (s *Stage) allCalls() []outside.Call {
	calls, err := outside.Calls()
	if err != nil {
		s.check("the outside world is readable", false, err.Error())
	}
	return calls
}

// LastAttempt finds the last attempt of an activity in a workflow's history.
func (s *Stage) LastAttempt(ctx context.Context, id, activity string) (*history.ActivityTaskStartedEventAttributes, error) {
	scheduled := map[int64]bool{}
	events := s.setting.Client.GetWorkflowHistory(ctx, id, "", false, enums.HISTORY_EVENT_FILTER_TYPE_ALL_EVENT)
	for events.HasNext() {
		event, err := events.Next()
		if err != nil {
			return nil, fmt.Errorf("read the history of %s: %w", id, err)
		}
		scheduled[event.EventId] = event.GetActivityTaskScheduledEventAttributes().GetActivityType().GetName() == activity
		if started := event.GetActivityTaskStartedEventAttributes(); scheduled[started.GetScheduledEventId()] {
			return started, nil
		}
	}
	return nil, fmt.Errorf("the history of %s has no attempt of %s", id, activity)
}

// clear ends this sample's workers and its workflows that are still open, and counts the retries.
func (s *Stage) clear() error {
	for _, worker := range s.workers {
		worker.kill()
	}
	for _, call := range s.allCalls() {
		if call.Attempt > 1 {
			s.result.retries++
		}
	}
	// The sample's own context may have ended.
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	for _, id := range s.workflows {
		err := s.setting.Client.TerminateWorkflow(ctx, id, "", "the demo has ended")
		if _, closed := errors.AsType[*serviceerror.NotFound](err); err != nil && !closed {
			return fmt.Errorf("terminate %s: %w", id, err)
		}
	}
	return nil
}
