// Package hello has a workflow, its activity, and the connection to the server.
package hello

import (
	"context"
	"fmt"
	"time"

	"go.temporal.io/sdk/workflow"
)

// Greet says hello, pauses, and says goodbye.
func Greet(ctx workflow.Context, name string) (string, error) {
	ctx = workflow.WithActivityOptions(ctx, workflow.ActivityOptions{StartToCloseTimeout: 10 * time.Second})
	if err := workflow.ExecuteActivity(ctx, Say, "Hello, "+name+"!").Get(ctx, nil); err != nil {
		return "", err
	}
	if err := workflow.Sleep(ctx, 5*time.Second); err != nil {
		return "", err
	}
	if err := workflow.ExecuteActivity(ctx, Say, "Goodbye, "+name+"!").Get(ctx, nil); err != nil {
		return "", err
	}
	return "Greeted " + name, nil
}

// Say is an activity: the place for side effects. The server retries it if it fails.
func Say(_ context.Context, text string) error {
	_, err := fmt.Println(text)
	return err
}
