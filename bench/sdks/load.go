// Like load.js, for Temporal's Go SDK: `load-go ROLE ADDRESS [SETTING ...]`. It is built in the module of tests/sdk/go.
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"log"
	"log/slog"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"go.temporal.io/sdk/client"
	sdklog "go.temporal.io/sdk/log"
	"go.temporal.io/sdk/worker"
	"go.temporal.io/sdk/workflow"
)

const (
	taskQueue = "bench"
	// Servers retry a workflow that cannot succeed for a long time.
	lateMax = 30 * time.Second
)

var started, stepsRun atomic.Int64

type input struct {
	Number int64 `json:"number"`
	Steps  int64 `json:"steps"`
}

func step(_ context.Context, number int64) (int64, error) {
	stepsRun.Add(1)
	return number + 1, nil
}

func remote(ctx workflow.Context, in input) (int64, error) {
	ctx = workflow.WithActivityOptions(ctx, workflow.ActivityOptions{StartToCloseTimeout: time.Minute})
	return chain(ctx, in, workflow.ExecuteActivity)
}

func local(ctx workflow.Context, in input) (int64, error) {
	ctx = workflow.WithLocalActivityOptions(ctx, workflow.LocalActivityOptions{StartToCloseTimeout: time.Minute})
	return chain(ctx, in, workflow.ExecuteLocalActivity)
}

func chain(ctx workflow.Context, in input, execute func(workflow.Context, any, ...any) workflow.Future) (int64, error) {
	number := in.Number
	for range in.Steps {
		if err := execute(ctx, step, number).Get(ctx, &number); err != nil {
			return 0, err
		}
	}
	return number, nil
}

type caller struct {
	client       client.Client
	workflowType string
	isEager      bool
}

func (c caller) run(ctx context.Context, steps int64) {
	number := started.Add(1)
	options := client.StartWorkflowOptions{ID: fmt.Sprint("w", number), TaskQueue: taskQueue, EnableEagerStart: c.isEager}
	run, err := c.client.ExecuteWorkflow(ctx, options, c.workflowType, input{number, steps})
	check(err)
	var result int64
	check(run.Get(ctx, &result))
	if result != number+steps {
		log.Fatalf("workflow %d with %d steps returned %d", number, steps, result)
	}
}

// load returns the latencies in ms.
func (c caller) load(steps int64, inFlight int, length time.Duration) []float64 {
	end := time.Now().Add(length)
	ctx, cancel := context.WithDeadline(context.Background(), end.Add(lateMax))
	defer cancel()
	latencies := make([][]float64, inFlight)
	var loops sync.WaitGroup
	for loop := range inFlight {
		loops.Go(func() {
			for began := time.Now(); began.Before(end); began = time.Now() {
				c.run(ctx, steps)
				latencies[loop] = append(latencies[loop], time.Since(began).Seconds()*1000)
			}
		})
	}
	loops.Wait()
	return slices.Concat(latencies...)
}

func main() {
	role, address, settings := os.Args[1], os.Args[2], os.Args[3:]
	// By default it logs each activity. This is work that the others do not do.
	logger := slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn}))
	connection, err := client.Dial(client.Options{HostPort: address, Logger: sdklog.NewStructuredLogger(logger)})
	check(err)
	if role != "caller" {
		executor := worker.New(connection, taskQueue, worker.Options{})
		executor.RegisterWorkflow(remote)
		executor.RegisterWorkflow(local)
		executor.RegisterActivity(step)
		check(executor.Start())
	}
	c := caller{connection, "remote", slices.Contains(settings, "eager-start")}
	if slices.Contains(settings, "local-activity") {
		c.workflowType = "local"
	}
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		var steps int64
		var inFlight int
		var seconds float64
		_, err := fmt.Sscan(lines.Text(), &steps, &inFlight, &seconds)
		check(err)
		latencies := c.load(steps, inFlight, time.Duration(seconds*float64(time.Second)))
		check(json.NewEncoder(os.Stdout).Encode(map[string]any{"latencies": latencies, "steps": stepsRun.Load()}))
	}
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
