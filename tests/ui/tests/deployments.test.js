// Worker deployments: which build gets new workflows, and every action on builds.

import assert from 'node:assert/strict';
import test, { after, before } from 'node:test';
import { checkPage, open, text } from '../src/browser.js';
import { COMPLETE, space } from '../src/space.js';
import { until } from '../src/until.js';

let s;
before(async () => { s = await space('deployments'); });
after(() => s.close());

const row = (page, build) => page.locator('tr', { hasText: build });

/// A worker of each build polls once, so the server knows them.
async function deployment(deploymentName, builds) {
  for (const buildId of builds) {
    await s.start(`${deploymentName}-${buildId}`, { queue: deploymentName });
    const work = s.work(COMPLETE, deploymentName, { deploymentName, buildId });
    await until(async () => {
      const { workerDeploymentInfo } = await s.service.describeWorkerDeployment({ namespace: s.namespace, deploymentName }).catch(() => ({}));
      return workerDeploymentInfo?.versionSummaries.some((summary) => summary.deploymentVersion.buildId === buildId);
    }, `the build ${buildId}`);
    await s.service.setWorkerDeploymentCurrentVersion({ namespace: s.namespace, deploymentName, buildId, ignoreMissingTaskQueues: true });
    await work;
  }
}

test('a build can be ramped, made current and rolled back', async () => {
  await deployment('bookings', ['build-1', 'build-2']);
  const { page, close } = await open(s.path('worker-deployments', 'bookings'));
  assert.match(await row(page, 'build-2').innerText(), /100 %.*current since/s);
  assert.match(await row(page, 'build-1').innerText(), /0 %/);

  await row(page, 'build-1').getByRole('link', { name: 'Ramp…' }).click();
  await page.getByLabel('Share of new workflows, in percent').fill('200');
  await page.getByRole('button', { name: 'Set the share' }).click();
  assert.match(await text(page, '.err'), /between 0 and 100/);
  await page.getByLabel('Share of new workflows, in percent').fill('12.5');
  await page.getByRole('button', { name: 'Set the share' }).click();
  await page.waitForURL(/worker-deployments\/bookings$/);
  assert.match(await row(page, 'build-1').innerText(), /12.5 %.*ramping since/s);
  assert.match(await row(page, 'build-2').innerText(), /87.5 %/);

  // An empty share ends the ramp.
  await row(page, 'build-1').getByRole('link', { name: 'Change ramp…' }).click();
  await page.getByLabel('Share of new workflows, in percent').fill('');
  await page.getByRole('button', { name: 'Set the share' }).click();
  assert.match(await row(page, 'build-2').innerText(), /100 %/);

  await row(page, 'build-2').getByRole('link', { name: 'Roll back…' }).click();
  assert.match(await text(page), /Make build-1 current\?.*New workflows start on this build/s);
  await page.getByRole('button', { name: 'Make it current' }).click();
  assert.match(await row(page, 'build-1').innerText(), /100 %.*current since/s);
  await close();
  await checkPage(s.path('worker-deployments'), 'deployments');
  await checkPage(s.path('worker-deployments', 'bookings'), 'deployment');
});

test('a build that is in use is not removed, and the page says why', async () => {
  await deployment('payments', ['only-1']);
  const change = `${s.path('worker-deployments', 'payments', 'change')}?do=remove&build=only-1`;
  const { page, close } = await open(change);
  await page.getByRole('button', { name: 'Remove the build' }).click();
  assert.match(await text(page, '[role=alert]'), /is current or ramping.*Nothing was changed/s);
  await page.goto(page.url().replace(/change.*/, 'change?do=delete'));
  await page.getByRole('button', { name: 'Delete the deployment' }).click();
  assert.match(await text(page, '[role=alert]'), /has versions/);
  await close();
});

test('an unused build and an empty deployment can be removed', async () => {
  const deploymentName = 'unused';
  const request = { namespace: s.namespace, deploymentName, requestId: 'a', identity: 'test' };
  await s.service.createWorkerDeployment(request);
  await s.service.createWorkerDeploymentVersion({ ...request, deploymentVersion: { deploymentName, buildId: 'never' } });
  const { page, close } = await open(s.path('worker-deployments', deploymentName));
  await row(page, 'never').getByRole('link', { name: 'Remove…' }).click();
  await page.getByRole('button', { name: 'Remove the build' }).click();
  assert.match(await text(page), /No builds/);
  await page.getByRole('link', { name: 'Delete…' }).click();
  await page.getByRole('button', { name: 'Delete the deployment' }).click();
  await page.waitForURL(/worker-deployments$/);
  assert.doesNotMatch(await text(page), /unused/);
  await close();
});
