// Command samples runs the demo of the samples in Go, or their worker.
//
//	samples demo [--address 127.0.0.1:7233] [--namespace default] [--only payment,saga] [--quiet]
//	samples worker [--address 127.0.0.1:7233] [--namespace default] [--task-queue samples] [--identity NAME]
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"syscall"
)

func main() {
	commands := map[string]func(context.Context, []string) error{"demo": runDemo, "worker": runWorker}
	if len(os.Args) < 2 || commands[os.Args[1]] == nil {
		refuse("usage: samples demo|worker [OPTIONS]")
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := commands[os.Args[1]](ctx, os.Args[2:])
	stop()
	switch {
	case errors.Is(err, context.Canceled):
		os.Exit(130)
	case errors.Is(err, errSampleFailed):
		os.Exit(1)
	case err != nil:
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// parse reads the options of a command, which takes no other arguments.
func parse(args []string) {
	_ = flag.CommandLine.Parse(args) // It exits after an error.
	if flag.NArg() > 0 {
		refuse("no such option: " + flag.Arg(0))
	}
}

// refuse ends the program because its command line is wrong.
func refuse(reason string) {
	fmt.Fprintln(os.Stderr, reason)
	os.Exit(2)
}
