package hello

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/inngest/inngestgo"
)

var (
	serverURL  = strings.TrimSuffix(cmp.Or(os.Getenv("STEADFAST_URL"), "http://127.0.0.1:7243"), "/")
	namespace  = cmp.Or(os.Getenv("TEMPORAL_NAMESPACE"), os.Getenv("STEADFAST_NAMESPACE"), "default")
	apiKey     = cmp.Or(os.Getenv("TEMPORAL_API_KEY"), os.Getenv("STEADFAST_API_KEY"))
	signingKey = os.Getenv("INNGEST_SIGNING_KEY")
)

// NewClient returns Inngest's client, pointed at Steadfast.
func NewClient() (inngestgo.Client, error) {
	return inngestgo.NewClient(inngestgo.ClientOpts{
		AppID:           "hello",
		APIBaseURL:      &serverURL,
		EventAPIBaseURL: &serverURL,
		Env:             &namespace,
		EventKey:        new(cmp.Or(os.Getenv("INNGEST_EVENT_KEY"), apiKey, "none")),
		// Without a signing key, the app runs its functions for anybody who reaches it.
		Dev: new(signingKey == ""),
	})
}

// ResultOf waits until the run that an event has started is over, and returns its result.
func ResultOf(ctx context.Context, eventID string) (any, error) {
	for {
		body, err := call(ctx, http.MethodGet, serverURL+"/v1/events/"+eventID+"/runs")
		if err != nil {
			return nil, err
		}
		var runs struct {
			Data []struct {
				Status string
				Output any
			}
		}
		if err := json.Unmarshal(body, &runs); err != nil {
			return nil, err
		}
		for _, run := range runs.Data {
			if run.Status == "Completed" {
				return run.Output, nil
			}
			if run.Status != "Running" {
				return nil, fmt.Errorf("%s: %v", run.Status, run.Output)
			}
		}
		time.Sleep(200 * time.Millisecond)
	}
}

func call(ctx context.Context, method, url string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, method, url, nil)
	if err != nil {
		return nil, err
	}
	request.Header.Set("X-Inngest-Env", namespace)
	if key := cmp.Or(apiKey, signingKey); key != "" {
		request.Header.Set("Authorization", "Bearer "+key)
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s %s: %s: %s", method, url, response.Status, body)
	}
	return body, err
}
