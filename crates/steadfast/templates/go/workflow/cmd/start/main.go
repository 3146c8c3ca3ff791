// The starter starts the workflow, and prints its result.
package main

import (
	"context"
	"fmt"
	"log"
	"time"

	"go.temporal.io/sdk/client"

	"hello"
)

func main() {
	c, err := hello.Connect()
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	ctx := context.Background()
	options := client.StartWorkflowOptions{ID: fmt.Sprint("greet-", time.Now().UnixMilli()), TaskQueue: hello.TaskQueue}
	run, err := c.ExecuteWorkflow(ctx, options, hello.Greet, "Ada")
	if err != nil {
		log.Fatal(err)
	}
	var result string
	if err := run.Get(ctx, &result); err != nil {
		log.Fatal(err)
	}
	fmt.Println("Result:", result)
}
