// The worker runs the app until Ctrl-C.
package main

import (
	"cmp"
	"context"
	"log"
	"os"

	"hello"
)

func main() {
	client, err := hello.NewClient()
	if err != nil {
		log.Fatal(err)
	}
	if err := hello.StartApp(context.Background(), client, cmp.Or(os.Getenv("PORT"), "0")); err != nil {
		log.Fatal(err)
	}
	select {}
}
