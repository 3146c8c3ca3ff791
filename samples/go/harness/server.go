package harness

import (
	"context"
	"flag"
	"fmt"
	"log/slog"
	"os"
	"time"

	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/log"
)

// Server says where the samples run.
type Server struct {
	Address   string
	Namespace string
}

// ServerFlags defines the options --address and --namespace.
func ServerFlags() *Server {
	var server Server
	flag.StringVar(&server.Address, "address", "127.0.0.1:7233", "the server, as HOST:PORT")
	flag.StringVar(&server.Namespace, "namespace", "default", "the namespace")
	return &server
}

// Connect tries to connect for half a minute, because the server may still be starting.
func (s Server) Connect(ctx context.Context) (client.Client, error) {
	onlyErrors := slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelError}))
	options := client.Options{HostPort: s.Address, Namespace: s.Namespace, Logger: log.NewStructuredLogger(onlyErrors)}
	// Leaves a silent node of a cluster after 12 seconds, not after 45. gRPC allows no shorter time than 10.
	options.ConnectionOptions = client.ConnectionOptions{KeepAliveTime: 10 * time.Second, KeepAliveTimeout: 2 * time.Second}
	deadline := time.Now().Add(30 * time.Second)
	for ctx.Err() == nil {
		connected, err := client.DialContext(ctx, options)
		if err == nil {
			return connected, nil
		}
		if time.Now().After(deadline) {
			return nil, fmt.Errorf("connect to %s: %w", s.Address, err)
		}
		time.Sleep(300 * time.Millisecond)
	}
	return nil, ctx.Err()
}
