package tests

import (
	"context"
	"testing"
	"time"

	"example.com/shop/shop"
	"github.com/stretchr/testify/require"
	"go.temporal.io/sdk/worker"
	"go.temporal.io/sdk/workflow"
)

func TestASessionStaysWithOneWorkerAlsoWhenItIsRecreated(t *testing.T) {
	s := shared(t)
	visit := func(ctx workflow.Context) (hosts []string, _ error) {
		options := &workflow.SessionOptions{CreationTimeout: time.Hour, ExecutionTimeout: time.Hour, HeartbeatTimeout: time.Hour}
		session, err := workflow.CreateSession(shop.Attempts(ctx, 1), options)
		for ; err == nil && len(hosts) < 4; session, err = recreate(ctx, session, options) {
			var host string
			if err := workflow.ExecuteActivity(session, "Host").Get(ctx, &host); err != nil {
				return nil, err
			}
			hosts = append(hosts, host)
		}
		return hosts, err
	}
	for _, host := range words("a", "b") {
		s.work(worker.Options{EnableSessionWorker: true}, named{"Visit", visit},
			step{"Host", func(context.Context) (string, error) { return host, nil }})
	}
	require.Contains(t, [][]string{{"a", "a", "a", "a"}, {"b", "b", "b", "b"}}, result[[]string](s, s.start("Visit")))
}

func recreate(ctx, session workflow.Context, options *workflow.SessionOptions) (workflow.Context, error) {
	token := workflow.GetSessionInfo(session).GetRecreateToken()
	workflow.CompleteSession(session)
	return workflow.RecreateSession(shop.Attempts(ctx, 1), token, options)
}

func TestASessionFailsWhenItsWorkerDies(t *testing.T) {
	s := shared(t)
	sessionDies(s)
	require.ErrorContains(t, s.GetWorkflow(s.ctx, s.id, "").Get(s.ctx, nil), workflow.ErrSessionFailed.Error())
}
