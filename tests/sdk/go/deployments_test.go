package tests

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.temporal.io/api/enums/v1"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/worker"
	"go.temporal.io/sdk/workflow"
)

// deploy runs a worker of a build, and makes that build current. Its workflow Cart tells which build runs it.
func (s *scene) deploy(build string, behavior workflow.VersioningBehavior) {
	version := worker.WorkerDeploymentVersion{DeploymentName: s.id, BuildID: build}
	options := worker.DeploymentOptions{UseVersioning: true, Version: version, DefaultVersioningBehavior: behavior}
	s.work(worker.Options{DeploymentOptions: options}, named{"Cart", func(ctx workflow.Context) (string, error) {
		err := workflow.SetQueryHandler(ctx, "build", func() (string, error) { return build, nil })
		workflow.GetSignalChannel(ctx, "stop").Receive(ctx, nil)
		return build, err
	}})
	s.until(func(t *assert.CollectT) {
		_, err := s.WorkerDeploymentClient().GetHandle(s.id).SetCurrentVersion(s.ctx, client.WorkerDeploymentSetCurrentVersionOptions{BuildID: build})
		require.NoError(t, err)
	})
}

// acrossDeployment starts a workflow on the build "old", and then makes "new" current. Both workers go on.
func (s *scene) acrossDeployment(behavior workflow.VersioningBehavior) client.WorkflowRun {
	s.deploy("old", behavior)
	run := s.start("Cart")
	s.event(s.id, enums.EVENT_TYPE_WORKFLOW_TASK_COMPLETED)
	require.Equal(s, "old", query[string](s, "build"))
	s.deploy("new", behavior)
	return run
}

func TestAPinnedWorkflowStaysWithItsBuild(t *testing.T) {
	s := shared(t)
	run := s.acrossDeployment(workflow.VersioningBehaviorPinned)
	require.Equal(t, "old", query[string](s, "build"))
	s.signal("stop", nil)
	require.Equal(t, "old", result[string](s, run))
}

func TestTheNewBuildAnswersForAnAutoUpgradeWorkflow(t *testing.T) {
	s := shared(t)
	run := s.acrossDeployment(workflow.VersioningBehaviorAutoUpgrade)
	s.until(func(t *assert.CollectT) { require.Equal(t, "new", query[string](s, "build")) })
	s.signal("stop", nil)
	require.Equal(t, "new", result[string](s, run))
}
