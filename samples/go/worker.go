package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"time"

	"go.temporal.io/sdk/worker"

	"steadfast/samples/harness"
	"steadfast/samples/payment"
	"steadfast/samples/saga"
)

// runWorker serves all workflows and activities of the samples until it is told to stop. It prints "ready" when it
// polls, then one line for each request its activities make.
func runWorker(ctx context.Context, args []string) error {
	server := harness.ServerFlags()
	taskQueue := flag.String("task-queue", "samples", "the task queue to poll")
	identity := flag.String("identity", fmt.Sprint("worker-", os.Getpid()), "the worker's name in histories")
	parse(args)

	client, err := server.Connect(ctx)
	if err != nil {
		return err
	}
	defer client.Close()

	w := worker.New(client, *taskQueue, worker.Options{
		Identity: *identity,
		// If a worker dies, another one gets its workflow task after this time. The default of five seconds is right
		// for a real network, but would make the demo slow.
		StickyScheduleToStartTimeout: time.Second,
		WorkerStopTimeout:            time.Second,
	})
	payment.Register(w)
	saga.Register(w)
	if err := w.Start(); err != nil {
		return fmt.Errorf("start the worker: %w", err)
	}
	defer w.Stop()
	fmt.Println("ready")
	<-ctx.Done()
	return nil
}
