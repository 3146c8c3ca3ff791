package hello

import (
	"cmp"
	"crypto/tls"
	"log/slog"
	"os"
	"time"

	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/log"
)

// TaskQueue is where the starter and the worker meet.
const TaskQueue = "greetings-go"

// Connect reads STEADFAST_ADDRESS, STEADFAST_NAMESPACE, STEADFAST_API_KEY and TEMPORAL_TLS. Temporal's names come first.
func Connect() (client.Client, error) {
	warnings := slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn})
	options := client.Options{
		HostPort:  cmp.Or(os.Getenv("TEMPORAL_ADDRESS"), os.Getenv("STEADFAST_ADDRESS"), "127.0.0.1:7233"),
		Namespace: cmp.Or(os.Getenv("TEMPORAL_NAMESPACE"), os.Getenv("STEADFAST_NAMESPACE")),
		Logger:    log.NewStructuredLogger(slog.New(warnings)),
	}
	// Leaves a silent node of a cluster after 12 seconds, not after 45. gRPC allows no shorter time than 10.
	options.ConnectionOptions = client.ConnectionOptions{KeepAliveTime: 10 * time.Second, KeepAliveTimeout: 2 * time.Second}
	if key := cmp.Or(os.Getenv("TEMPORAL_API_KEY"), os.Getenv("STEADFAST_API_KEY")); key != "" {
		options.Credentials = client.NewAPIKeyStaticCredentials(key)
	}
	// Without the variable, the SDK uses TLS if there is a key.
	switch os.Getenv("TEMPORAL_TLS") {
	case "true":
		options.ConnectionOptions.TLS = &tls.Config{}
	case "false":
		options.ConnectionOptions.TLSDisabled = true
	}
	return client.Dial(options)
}
