// A part of app.js with the Go SDK: shop PORT LOG. SHOP_OPTION may be "streaming" or "checkpoints".
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"net"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/inngest/inngestgo"
	"github.com/inngest/inngestgo/connect"
	"github.com/inngest/inngestgo/group"
	"github.com/inngest/inngestgo/pkg/checkpoint"
	"github.com/inngest/inngestgo/step"
)

type input = inngestgo.Input[map[string]any]

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func note(what string, value any) any {
	file := must(os.OpenFile(os.Args[2], os.O_APPEND|os.O_WRONLY, 0))
	defer file.Close()
	must(file.Write(append(must(json.Marshal([]any{what, value})), '\n')))
	return value
}

// noting is a step that notes its result.
func noting(id string, value any) func(context.Context) (any, error) {
	return func(ctx context.Context) (any, error) {
		return step.Run(ctx, id, func(context.Context) (any, error) { return note(id, value), nil })
	}
}

func double(_ context.Context, in input) (any, error) {
	return in.Event.Data["n"].(float64) * 2, nil
}

func tour(ctx context.Context, in input) (any, error) {
	first := must(noting("first", in.Event.Data)(ctx))
	step.Sleep(ctx, "nap", time.Second)
	wait := step.WaitForEventOpts{Event: "paid", Timeout: time.Hour, If: new("async.data.order == event.data.order")}
	paid := must(step.WaitForEvent[inngestgo.Event](ctx, "payment", wait))
	both := group.Parallel(ctx, noting("left", "left"), noting("right", "right"))
	flaky := must(step.Run(ctx, "flaky", func(context.Context) (int, error) {
		if note("flaky", in.InputCtx.Attempt) == 0 {
			return 0, errors.New("not yet")
		}
		return in.InputCtx.Attempt, nil
	}))
	doubled := must(step.Invoke[int](ctx, "double", step.InvokeOpts{FunctionId: "shop-double", Data: map[string]any{"n": 21}}))
	must(step.Send(ctx, "tell", inngestgo.Event{Name: "toured"}))
	return map[string]any{"first": first, "paid": paid.Data, "both": []any{both[0].Value, both[1].Value}, "flaky": flaky, "doubled": doubled}, nil
}

func panics(ctx context.Context, _ input) (any, error) {
	return nil, group.Parallel(ctx, noting("calm", 1), func(ctx context.Context) (any, error) {
		return step.Run(ctx, "wild", func(context.Context) (any, error) { panic("no such account") })
	}).AnyError()
}

func count(ctx context.Context, in input) (any, error) {
	var counted []int
	for n := range int(in.Event.Data["steps"].(float64)) {
		counted = append(counted, must(step.Run(ctx, fmt.Sprint("count-", n), func(context.Context) (int, error) {
			note("count", []any{in.Event.Data["run"], n})
			time.Sleep(20 * time.Millisecond)
			return n, nil
		})))
	}
	return counted, nil
}

func large(ctx context.Context, _ input) (any, error) {
	size := 0
	for n := range 2 {
		size += len(must(step.Run(ctx, fmt.Sprint("part-", n), func(context.Context) (string, error) {
			note("part", n)
			return strings.Repeat("x", 2<<20), nil
		})))
	}
	return size, nil
}

func main() {
	options := inngestgo.ClientOpts{
		AppID:        "shop",
		APIBaseURL:   new(os.Getenv("INNGEST_BASE_URL")),
		Dev:          new(os.Getenv("INNGEST_DEV") == "1"),
		UseStreaming: os.Getenv("SHOP_OPTION") == "streaming",
	}
	if os.Getenv("SHOP_OPTION") == "checkpoints" {
		options.Checkpoint = checkpoint.ConfigSafe
	}
	client := must(inngestgo.NewClient(options))
	define := func(name string, retries int, function inngestgo.SDKFunction[map[string]any]) {
		must(inngestgo.CreateFunction(client, inngestgo.FunctionOpts{ID: name, Retries: &retries}, inngestgo.EventTrigger(name, nil), function))
	}
	define("double", 4, double)
	define("tour", 4, tour)
	define("panics", 0, panics)
	define("count", 4, count)
	define("large", 4, large)
	if os.Args[1] == "connect" {
		// The SDK gives up if its connection ends without a close frame (docs/reference/functions.md#the-go-sdk).
		for {
			worker := must(inngestgo.Connect(context.Background(), inngestgo.ConnectOpts{Apps: []inngestgo.Client{client}, InstanceID: new("test")}))
			note("ready", nil)
			for worker.State() != connect.ConnectionStateClosed {
				time.Sleep(100 * time.Millisecond)
			}
		}
	}
	listener := must(net.Listen("tcp", "127.0.0.1:"+os.Args[1]))
	note("ready", nil)
	log.Fatal(http.Serve(listener, client.ServeWithOpts(inngestgo.ServeOpts{EnableUnauthedSync: new(true)})))
}
