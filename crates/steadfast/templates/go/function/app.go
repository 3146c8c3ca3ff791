package hello

import (
	"context"
	"fmt"
	"log"
	"net"
	"net/http"

	"github.com/inngest/inngestgo"
)

// StartApp serves the functions in the background, and registers them. Port "0" is any free port.
func StartApp(ctx context.Context, client inngestgo.Client, port string) error {
	options := inngestgo.FunctionOpts{ID: "greet"}
	if _, err := inngestgo.CreateFunction(client, options, inngestgo.EventTrigger(Arrived, nil), Greet); err != nil {
		return err
	}
	listener, err := net.Listen("tcp", "127.0.0.1:"+port)
	if err != nil {
		return err
	}
	// Lets a PUT without a signature register the app. Leave it out if strangers can reach the port.
	handler := client.ServeWithOpts(inngestgo.ServeOpts{EnableUnauthedSync: new(true)})
	go func() { log.Fatal(http.Serve(listener, handler)) }()
	url := fmt.Sprintf("http://%s/api/inngest", listener.Addr())
	if _, err := call(ctx, http.MethodPut, url); err != nil {
		return err
	}
	fmt.Println("The app is ready at", url)
	return nil
}
