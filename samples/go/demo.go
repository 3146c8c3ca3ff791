package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"steadfast/samples/harness"
	"steadfast/samples/payment"
	"steadfast/samples/saga"
)

var samples = []harness.Sample{
	{Name: "payment", Title: "the worker dies between charge and update", Demo: payment.Demo},
	{Name: "saga", Title: "undoes a trip in reverse order, although its worker dies", Demo: saga.Demo},
}

// errSampleFailed needs no message of its own, because the summary has the failures.
var errSampleFailed = errors.New("a sample failed")

// runDemo runs the samples against a server, shows their progress, and fails if a check fails.
func runDemo(ctx context.Context, args []string) error {
	var names []string
	for _, sample := range samples {
		names = append(names, sample.Name)
	}
	server := harness.ServerFlags()
	only := flag.String("only", strings.Join(names, ","), "the samples to run")
	quiet := flag.Bool("quiet", false, "print only the summary")
	parse(args)
	wanted := strings.Split(*only, ",")
	for _, name := range wanted {
		if !slices.Contains(names, name) {
			refuse(fmt.Sprintf("no such sample in Go: %s (choose from %s)", name, strings.Join(names, ", ")))
		}
	}

	fmt.Printf("Samples in Go, server %s, namespace %s\n", server.Address, server.Namespace)
	client, err := server.Connect(ctx)
	if err != nil {
		return err
	}
	defer client.Close()
	tag := strconv.FormatInt(time.Now().UnixMilli(), 36)
	setting := harness.Setting{Server: *server, Client: client, Tag: tag, Quiet: *quiet}
	var results []harness.Result
	for _, sample := range samples {
		if slices.Contains(wanted, sample.Name) && ctx.Err() == nil {
			results = append(results, sample.Run(ctx, setting))
		}
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if failed := harness.PrintSummary(results); failed > 0 {
		return errSampleFailed
	}
	return nil
}
