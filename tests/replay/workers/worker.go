// A worker of the Go SDK that interprets the programs of ../changes.py. ../deploys.py lists its variables,
// and builds it with the module of tests/sdk/go.
package main

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"log"
	"os"
	"slices"
	"strings"
	"time"

	"go.temporal.io/api/common/v1"
	"go.temporal.io/sdk/activity"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/converter"
	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/worker"
	"go.temporal.io/sdk/workflow"
)

type operation struct {
	Op, Name, Kind                     string
	Size, Seconds, Milliseconds, Times int
	Body, Old                          []operation
}

func interpret(ctx workflow.Context, program []operation) error {
	for _, o := range program {
		if o.Op == "return" {
			break
		}
		if err := perform(ctx, o); err != nil {
			return err
		}
	}
	return nil
}

func perform(ctx workflow.Context, o operation) error {
	timeout := time.Duration(o.Seconds) * time.Second
	switch o.Op {
	case "activity":
		return workflow.ExecuteActivity(workflow.WithStartToCloseTimeout(ctx, timeout), o.Name, o.Size).Get(ctx, new(string))
	case "local":
		ctx = workflow.WithLocalActivityOptions(ctx, workflow.LocalActivityOptions{StartToCloseTimeout: timeout})
		return workflow.ExecuteLocalActivity(ctx, o.Name, o.Size).Get(ctx, new(string))
	case "parallel":
		return parallel(ctx, o.Body)
	case "repeat":
		return interpret(ctx, slices.Repeat(o.Body, o.Times))
	case "sideEffect":
		return workflow.SideEffect(ctx, func(workflow.Context) any { return rand.Text() }).Get(new(string))
	case "timer":
		return workflow.Sleep(ctx, time.Duration(o.Milliseconds)*time.Millisecond)
	case "signal":
		workflow.GetSignalChannel(ctx, o.Name).Receive(ctx, nil)
	case "receive":
		input := map[string]any{"text": new(string), "number": new(int)}[o.Kind]
		workflow.GetSignalChannel(ctx, o.Name).Receive(ctx, input)
	case "child":
		return workflow.ExecuteChildWorkflow(ctx, o.Name).Get(ctx, nil)
	case "onUpdate":
		return workflow.SetUpdateHandler(ctx, o.Name, func(ctx workflow.Context) error { return interpret(ctx, o.Body) })
	case "patch":
		if workflow.GetVersion(ctx, o.Name, workflow.DefaultVersion, 1) == workflow.DefaultVersion {
			return interpret(ctx, o.Old)
		}
		return interpret(ctx, o.Body)
	case "deprecatePatch":
		workflow.GetVersion(ctx, o.Name, 1, 1)
	case "log":
		workflow.GetLogger(ctx).Warn("the order goes on")
	case "bug":
		panic("the order has no address")
	case "fail":
		return errors.New("the order is refused")
	default:
		panic("there is no operation " + o.Op)
	}
	return nil
}

func parallel(ctx workflow.Context, body []operation) error {
	var results []error
	for _, o := range body {
		workflow.Go(ctx, func(ctx workflow.Context) {
			err := perform(ctx, o)
			results = append(results, err)
		})
	}
	if err := workflow.Await(ctx, func() bool { return len(results) == len(body) }); err != nil {
		return err
	}
	return errors.Join(results...)
}

func act(name string, size int) (string, error) {
	effects, err := os.OpenFile(os.Getenv("EFFECTS"), os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	check(err)
	defer effects.Close()
	_, err = effects.WriteString(name + "\n")
	check(err)
	if strings.HasPrefix(name, "hold") {
		return "", errors.New("not yet")
	}
	return strings.Repeat("x", size), nil
}

const encoding, nonceBytes = "binary/reversed", 8

type codec struct{}

func (codec) Encode(payloads []*common.Payload) (encoded []*common.Payload, _ error) {
	for _, payload := range payloads {
		data, err := payload.Marshal()
		check(err)
		slices.Reverse(data)
		data = append([]byte(rand.Text()[:nonceBytes]), data...)
		encoded = append(encoded, &common.Payload{Metadata: map[string][]byte{"encoding": []byte(encoding)}, Data: data})
	}
	return encoded, nil
}

func (codec) Decode(payloads []*common.Payload) (decoded []*common.Payload, _ error) {
	for _, payload := range payloads {
		if string(payload.GetMetadata()["encoding"]) == encoding {
			data := slices.Clone(payload.Data[nonceBytes:])
			slices.Reverse(data)
			payload = &common.Payload{}
			check(payload.Unmarshal(data))
		}
		decoded = append(decoded, payload)
	}
	return decoded, nil
}

func connect() client.Client {
	options := client.Options{HostPort: os.Getenv("TEMPORAL_ADDRESS"), Namespace: os.Getenv("TEMPORAL_NAMESPACE")}
	if mode := os.Getenv("CODEC"); mode != "" {
		options.DataConverter = converter.NewCodecDataConverter(converter.GetDefaultDataConverter(), codec{})
		options.FailureConverter = temporal.NewDefaultFailureConverter(temporal.DefaultFailureConverterOptions{
			DataConverter:          options.DataConverter,
			EncodeCommonAttributes: mode == "failures",
		})
	}
	connection, err := client.Dial(options)
	check(err)
	return connection
}

func main() {
	text, err := os.ReadFile(os.Getenv("PROGRAMS"))
	check(err)
	var programs map[string][]operation
	check(json.Unmarshal(text, &programs))

	// With the default, a busy machine looks like a deadlock.
	options := worker.Options{DeadlockDetectionTimeout: time.Minute}
	if os.Getenv("FAIL_ON_NONDETERMINISM") != "" {
		options.WorkflowPanicPolicy = worker.FailWorkflow
	}
	w := worker.New(connect(), os.Getenv("TASK_QUEUE"), options)
	for name, program := range programs {
		run := func(ctx workflow.Context) error { return interpret(ctx, program) }
		w.RegisterWorkflowWithOptions(run, workflow.RegisterOptions{Name: name})
	}
	for _, name := range []string{"reserve", "charge", "ship", "hold", "holdAgain"} {
		run := func(size int) (string, error) { return act(name, size) }
		w.RegisterActivityWithOptions(run, activity.RegisterOptions{Name: name})
	}
	check(w.Run(worker.InterruptCh()))
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
