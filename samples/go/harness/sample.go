// Package harness runs the demos of the samples. A real application needs nothing of it.
package harness

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"go.temporal.io/sdk/client"
)

// A sample that takes longer has failed.
const limit = time.Minute

// Setting has what all samples share.
type Setting struct {
	Server
	Client client.Client
	// Tag makes ids and task queues unique, so the demo can run again on the same server.
	Tag   string
	Quiet bool
}

// Sample is a story that the demo can run.
type Sample struct {
	Name  string
	Title string
	Demo  func(context.Context, *Stage) error
}

// Result is a sample's row in the summary, and its failures.
type Result struct {
	name                   string
	checks, retries, kills int
	took                   time.Duration
	failures               []string
}

// Run runs the sample in a new outside world, and cleans up after it.
func (s Sample) Run(ctx context.Context, setting Setting) Result {
	if !setting.Quiet {
		fmt.Printf("\n%s: %s\n", bold.paint(s.Name), s.Title)
	}
	stage := &Stage{setting: setting, printer: printer{setting.Quiet, time.Now()}, result: Result{name: s.Name}}
	if err := s.play(ctx, stage); err != nil && ctx.Err() == nil {
		stage.check("the sample runs to its end", false, err.Error())
	}
	stage.result.took = time.Since(stage.printer.began)
	return stage.result
}

func (s Sample) play(ctx context.Context, stage *Stage) error {
	world, err := os.MkdirTemp("", "steadfast-samples-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(world)
	if err := os.Setenv("SAMPLES_WORLD", world); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeoutCause(ctx, limit, fmt.Errorf("not finished after %.0f s", limit.Seconds()))
	defer cancel()
	if err = s.Demo(ctx, stage); err != nil && ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	return errors.Join(err, stage.clear())
}
