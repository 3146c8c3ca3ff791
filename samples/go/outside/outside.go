// Package outside is the world outside of the workflows: a payment provider, an airline, a hotel.
//
// It is a folder of plain files. They remain when a worker is killed, so the demo can check what really happened and
// need not trust the workflows.
package outside

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"go.temporal.io/sdk/activity"
)

// Call is a request that an activity has made.
type Call struct {
	Activity string `json:"activity"`
	Subject  string `json:"subject"`
	Attempt  int32  `json:"attempt"`
	Text     string `json:"text"`
}

// Note adds a request to the log of all requests, and prints it as the worker's progress.
func Note(ctx context.Context, subject, text string) error {
	info := activity.GetInfo(ctx)
	log, err := create(path("calls.jsonl"), os.O_APPEND)
	if err != nil {
		return err
	}
	fmt.Printf("%s %s, attempt %d: %s\n", info.ActivityType.Name, subject, info.Attempt, text)
	err = json.NewEncoder(log).Encode(Call{info.ActivityType.Name, subject, info.Attempt, text})
	return errors.Join(err, log.Close())
}

// Calls returns all requests so far, in order.
func Calls() ([]Call, error) {
	log, err := os.ReadFile(path("calls.jsonl"))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	var calls []Call
	for line := range strings.Lines(string(log)) {
		var call Call
		if err := json.Unmarshal([]byte(line), &call); err != nil {
			return nil, fmt.Errorf("read the log of requests: %w", err)
		}
		calls = append(calls, call)
	}
	return calls, nil
}

// Once carries out an effect once for each key, and reports whether it happened now.
//
// The idempotency keys of real providers do the same. The file is created exclusively, so of two callers at the same
// time only one is the first.
func Once(key string) (first bool, err error) {
	file, err := create(path("effects", key), os.O_EXCL)
	if errors.Is(err, fs.ErrExist) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	return true, file.Close()
}

// Done reports whether the effect with this key has happened.
func Done(key string) (bool, error) {
	_, err := os.Stat(path("effects", key))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

// Hold prints a message and waits for ever if SAMPLES_HOLD_AT contains this point. The demo then kills the process with
// SIGKILL. So the simulated crash always comes at the same point.
func Hold(point string) {
	if slices.Contains(strings.Split(os.Getenv("SAMPLES_HOLD_AT"), ","), point) {
		fmt.Println("holding at", point)
		select {}
	}
}

// path names a file in the world's folder. SAMPLES_WORLD sets the folder.
func path(names ...string) string {
	folder := cmp.Or(os.Getenv("SAMPLES_WORLD"), filepath.Join(os.TempDir(), "steadfast-samples"))
	return filepath.Join(folder, filepath.Join(names...))
}

func create(name string, mode int) (*os.File, error) {
	if err := os.MkdirAll(filepath.Dir(name), 0o777); err != nil {
		return nil, err
	}
	return os.OpenFile(name, os.O_CREATE|os.O_WRONLY|mode, 0o666)
}
