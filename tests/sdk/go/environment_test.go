package tests

import (
	"io"
	"testing"

	"example.com/shop/shop"
	"github.com/stretchr/testify/require"
	"go.temporal.io/api/enums/v1"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/testsuite"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/protobuf/types/known/emptypb"
)

func TestTheSDKStartsSteadfastAsItsDevServer(t *testing.T) {
	t.Parallel()
	options := client.Options{HostPort: "127.0.0.1:" + freePort(t), Namespace: "shop", Logger: quiet}
	dev, err := testsuite.StartDevServer(t.Context(), testsuite.DevServerOptions{ExistingPath: binary(), ClientOptions: &options, Stdout: io.Discard})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, dev.Stop()) })
	s := connect(t, options)
	require.Equal(t, "packed", result[string](s, s.run(returns[string]("Pack"))))
}

func testServer(t *testing.T, flags ...string) *scene {
	port := freePort(t)
	return connect(t, launch(t, port, append([]string{"test-server", port}, flags...)).options)
}

func TestTheTestServerSkipsAMonth(t *testing.T) {
	s := testServer(t, "--enable-time-skipping")
	require.NoError(t, s.run(shop.AwaitTrialEnd).Get(s.ctx, nil))
}

// The SDK has no client for the test service, but the messages of this call are empty.
func TestATestUnlocksTheClock(t *testing.T) {
	s := testServer(t)
	run := s.run(shop.AwaitTrialEnd)
	s.event(s.id, enums.EVENT_TYPE_TIMER_STARTED)
	require.Empty(t, only(enums.EVENT_TYPE_TIMER_FIRED, s.history(t, s.id)))
	conn, err := grpc.NewClient(s.options.HostPort, grpc.WithTransportCredentials(insecure.NewCredentials()))
	require.NoError(t, err)
	defer conn.Close()
	require.NoError(t, conn.Invoke(s.ctx, "/temporal.api.testservice.v1.TestService/UnlockTimeSkipping", &emptypb.Empty{}, &emptypb.Empty{}))
	require.NoError(t, run.Get(s.ctx, nil))
}
