package harness

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"sync"
)

// WorkerProcess is a worker in its own process, so that the demo can kill it, as a power failure would.
type WorkerProcess struct {
	Identity string
	process  *os.Process
	lines    sync.Map // For each line, a channel that has a value once the line is printed.
	ended    chan struct{}
}

// startWorker runs this program again, as a worker. It calls onLine with each line that the worker prints.
func startWorker(server Server, taskQueue, identity string, holdAt []string, onLine func(string)) (*WorkerProcess, error) {
	program, err := os.Executable()
	if err != nil {
		return nil, err
	}
	command := exec.Command(program, "worker",
		"--address", server.Address, "--namespace", server.Namespace, "--task-queue", taskQueue, "--identity", identity)
	command.Env = append(os.Environ(), "SAMPLES_HOLD_AT="+strings.Join(holdAt, ","))
	command.Stderr = os.Stderr
	output, err := command.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := command.Start(); err != nil {
		return nil, err
	}
	worker := &WorkerProcess{Identity: identity, process: command.Process, ended: make(chan struct{})}
	go func() {
		defer close(worker.ended)
		for lines := bufio.NewScanner(output); lines.Scan(); {
			onLine(lines.Text())
			select {
			case worker.seen(lines.Text()) <- struct{}{}:
			default:
			}
		}
		_ = command.Wait() // A killed worker always ends with an error.
	}()
	return worker, nil
}

// Printed waits until the worker has printed these lines, in any order. It fails if the worker ends first.
func (w *WorkerProcess) Printed(ctx context.Context, lines ...string) error {
	for _, line := range lines {
		select {
		case <-w.seen(line):
		case <-w.ended:
			return fmt.Errorf("%s ended before it printed %q", w.Identity, line)
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

func (w *WorkerProcess) seen(line string) chan struct{} {
	channel, _ := w.lines.LoadOrStore(line, make(chan struct{}, 1))
	return channel.(chan struct{})
}

func (w *WorkerProcess) kill() {
	_ = w.process.Kill() // It may have ended already.
	<-w.ended
}
