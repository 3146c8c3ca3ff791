// Package hello has a function, the app that serves it, and the client for the server.
package hello

import (
	"context"
	"fmt"
	"time"

	"github.com/inngest/inngestgo"
	"github.com/inngest/inngestgo/step"
)

// Arrived is the name of the event that starts Greet.
const Arrived = "user/arrived"

// User is the data of that event.
type User struct {
	Name string `json:"name"`
}

// Greet says hello, pauses, and says goodbye.
func Greet(ctx context.Context, input inngestgo.Input[User]) (any, error) {
	name := input.Event.Data.Name
	if err := say(ctx, "hello", "Hello, "+name+"!"); err != nil {
		return nil, err
	}
	step.Sleep(ctx, "pause", 5*time.Second)
	if err := say(ctx, "goodbye", "Goodbye, "+name+"!"); err != nil {
		return nil, err
	}
	return "Greeted " + name, nil
}

// say runs a step: the place for side effects. The server retries it if it fails.
func say(ctx context.Context, id, text string) error {
	_, err := step.Run(ctx, id, func(context.Context) (int, error) { return fmt.Println(text) })
	return err
}
