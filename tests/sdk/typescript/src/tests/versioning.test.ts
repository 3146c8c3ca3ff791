import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { VersioningBehavior } from '@temporalio/common';
import { NAMESPACE, Stage, unique, until } from '../stage';
import { counter, finish, goOn, steps, stepsDone } from '../workflows';

const NOT_FOUND = 5;
const stage = Stage.forThisFile();

/** Runs `body` when a worker of each of two versions polls. Their activities return the version. */
async function withTwoVersions(
  behavior: VersioningBehavior,
  body: (taskQueue: string, deploymentName: string) => Promise<void>,
): Promise<void> {
  const [taskQueue, deploymentName] = [unique('queue'), unique('deployment')];
  const options = (buildId: string) => ({
    taskQueue,
    activities: { step: async (index: number) => `${buildId} did ${index}` },
    workerDeploymentOptions: {
      useWorkerVersioning: true as const,
      version: { deploymentName, buildId },
      defaultVersioningBehavior: behavior,
    },
  });
  await stage.withWorker(options('1'), () =>
    stage.withWorker(options('2'), async () => {
      for (const buildId of ['1', '2']) await until(() => hasBothQueues(deploymentName, buildId));
      await body(taskQueue, deploymentName);
    }),
  );
}

/** Whether a version has polled for workflows and for activities. It exists after either poll, but a pinned start needs the poll for workflows. */
async function hasBothQueues(deploymentName: string, buildId: string): Promise<boolean> {
  try {
    const request = { namespace: NAMESPACE, deploymentVersion: { deploymentName, buildId } };
    const { versionTaskQueues } = await stage.api.describeWorkerDeploymentVersion(request);
    return versionTaskQueues.length >= 2;
  } catch (error) {
    if ((error as { code: number }).code === NOT_FOUND) return false;
    throw error;
  }
}

async function setCurrent(deploymentName: string, buildId: string): Promise<void> {
  await stage.api.setWorkerDeploymentCurrentVersion({ namespace: NAMESPACE, deploymentName, buildId });
}

async function firstStep(taskQueue: string) {
  const handle = await stage.start(steps, taskQueue, { args: [2] });
  await handle.signal(goOn);
  await until(async () => (await handle.query(stepsDone)) === 1);
  return handle;
}

test('a pinned workflow stays on its version', () =>
  withTwoVersions('PINNED', async (taskQueue, deploymentName) => {
    await setCurrent(deploymentName, '1');
    const handle = await firstStep(taskQueue);
    await setCurrent(deploymentName, '2');
    await handle.signal(goOn);
    assert.deepEqual(await handle.result(), ['1 did 0', '1 did 1']);
    const { raw } = await handle.describe();
    assert.equal(raw.workflowExecutionInfo?.versioningInfo?.deploymentVersion?.buildId, '1');
  }));

test('an auto-upgrade workflow continues on the new version', () =>
  withTwoVersions('AUTO_UPGRADE', async (taskQueue, deploymentName) => {
    await setCurrent(deploymentName, '1');
    const handle = await firstStep(taskQueue);
    await setCurrent(deploymentName, '2');
    await handle.signal(goOn);
    assert.deepEqual(await handle.result(), ['1 did 0', '2 did 1']);
  }));

test('a workflow can start on a version that is not the current one', () =>
  withTwoVersions('PINNED', async (taskQueue, deploymentName) => {
    await setCurrent(deploymentName, '1');
    const handle = await stage.start(steps, taskQueue, {
      args: [1],
      versioningOverride: { pinnedTo: { deploymentName, buildId: '2' } },
    });
    await handle.signal(goOn);
    assert.deepEqual(await handle.result(), ['2 did 0']);
  }));

test('the description of a deployment has its versions', () =>
  withTwoVersions('PINNED', async (taskQueue, deploymentName) => {
    await setCurrent(deploymentName, '2');
    const handle = await stage.start(counter, taskQueue);
    await handle.signal(finish);
    await handle.result();
    const { workerDeploymentInfo: info } = await stage.api.describeWorkerDeployment({ namespace: NAMESPACE, deploymentName });
    assert.equal(info?.routingConfig?.currentDeploymentVersion?.buildId, '2');
    const builds = info?.versionSummaries?.map(({ deploymentVersion }) => deploymentVersion?.buildId);
    assert.deepEqual(builds?.sort(), ['1', '2']);
  }));
