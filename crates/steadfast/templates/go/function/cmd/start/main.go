// The starter sends an event, and prints the result of its run.
package main

import (
	"context"
	"fmt"
	"log"

	"github.com/inngest/inngestgo"

	"hello"
)

func main() {
	client, err := hello.NewClient()
	if err != nil {
		log.Fatal(err)
	}
	ctx := context.Background()
	id, err := client.Send(ctx, inngestgo.GenericEvent[hello.User]{Name: hello.Arrived, Data: hello.User{Name: "Ada"}})
	if err != nil {
		log.Fatal(err)
	}
	result, err := hello.ResultOf(ctx, id)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("Result:", result)
}
