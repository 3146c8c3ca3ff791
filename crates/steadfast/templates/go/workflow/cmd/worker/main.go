// The worker runs the workflow and its activity until Ctrl-C.
package main

import (
	"log"

	"go.temporal.io/sdk/worker"

	"hello"
)

func main() {
	c, err := hello.Connect()
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	w := worker.New(c, hello.TaskQueue, worker.Options{})
	w.RegisterWorkflow(hello.Greet)
	w.RegisterActivity(hello.Say)
	if err := w.Run(worker.InterruptCh()); err != nil {
		log.Fatal(err)
	}
}
