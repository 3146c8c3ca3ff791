package tests

import (
	"testing"

	"example.com/shop/shop"
	"github.com/stretchr/testify/require"
	"go.temporal.io/api/enums/v1"
	"go.temporal.io/api/history/v1"
	"go.temporal.io/sdk/worker"
)

func TestMarkersKeepTheirValuesForReplay(t *testing.T) {
	s := shared(t)
	s.work(worker.Options{}, shop.Mark)
	kept := result[shop.Kept](s, s.start(shop.Mark))
	require.Equal(t, shop.Kept{Packed: "packed", Attempt: 3, Failed: true, Version: 2, Lot: 42, Limit: 250}, kept)
	s.replay(shop.Mark)
	s.listed(`TemporalChangeVersion = "gift-wrap-2"`)

	markers := only(enums.EVENT_TYPE_MARKER_RECORDED, s.history(t, s.id))
	require.Len(t, markers, 6)
	for index, marker := range []struct{ name, about string }{
		{"local-activity", `The local activity Pack returns "packed" at its first attempt`},
		{"local-activity-third-attempt", "The local activity Flaky returns 3 at its third attempt"},
		{"local-activity-failed", "The local activity ChargeCard fails at each of its three attempts"},
		{"version", "GetVersion chooses version 2 of the change gift-wrap"},
		{"side-effect", "A SideEffect returns 42"},
		{"mutable-side-effect", "The MutableSideEffect with the id limit returns 250"},
	} {
		record(t, "marker-"+marker.name, marker.about, "marker", markers[index].GetMarkerRecordedEventAttributes())
	}
}

// replay runs the workflow's history through the SDK's replayer.
func (s *scene) replay(code any) {
	replayer, err := worker.NewWorkflowReplayerWithOptions(worker.WorkflowReplayerOptions{DisableDeadlockDetection: true})
	require.NoError(s, err)
	replayer.RegisterWorkflow(code)
	require.NoError(s, replayer.ReplayWorkflowHistory(quiet, &history.History{Events: s.history(s, s.id)}))
}
