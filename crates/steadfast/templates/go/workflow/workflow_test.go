package hello

import (
	"context"
	"crypto/rand"
	"testing"

	"go.temporal.io/sdk/activity"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/worker"
)

func TestGreetSaysHelloAndGoodbye(t *testing.T) {
	c, err := Connect()
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	said := make(chan string, 10)
	record := func(_ context.Context, text string) error {
		said <- text
		return nil
	}
	taskQueue := "test-" + rand.Text()
	w := worker.New(c, taskQueue, worker.Options{})
	w.RegisterWorkflow(Greet)
	w.RegisterActivityWithOptions(record, activity.RegisterOptions{Name: "Say"})
	if err := w.Start(); err != nil {
		t.Fatal(err)
	}
	defer w.Stop()

	run, err := c.ExecuteWorkflow(t.Context(), client.StartWorkflowOptions{TaskQueue: taskQueue}, Greet, "Grace")
	if err != nil {
		t.Fatal(err)
	}

	var result string
	if err := run.Get(t.Context(), &result); err != nil || result != "Greeted Grace" {
		t.Fatalf("the result is %q, with the error %v", result, err)
	}
	for _, want := range []string{"Hello, Grace!", "Goodbye, Grace!"} {
		if got := <-said; got != want {
			t.Errorf("the workflow said %q, want %q", got, want)
		}
	}
}
