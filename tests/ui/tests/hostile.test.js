// Names may contain anything: HTML, slashes, dots, marks that turn the direction of text.

import assert from 'node:assert/strict';
import test, { after, before } from 'node:test';
import { checkPage, open, text, UI } from '../src/browser.js';
import { fail, HOSTILE, runActivity, space, startChild } from '../src/space.js';

let s;
before(async () => { s = await space('hostile'); });
after(() => s.close());

test('names with any characters are shown as they are, and their links work', async () => {
  const every = { interval: [{ interval: { seconds: 900 } }] };
  const names = HOSTILE.filter((name) => !name.includes('\n'));
  for (const name of names) {
    await s.start(name, { queue: name, type: name });
    await s.schedule(name, every, { type: name, queue: name, state: { paused: true, notes: name } });
    await s.service.recordWorkerHeartbeat({
      namespace: s.namespace,
      workerHeartbeat: [{
        workerInstanceKey: name, workerIdentity: name, taskQueue: name, heartbeatTime: { seconds: Date.now() / 1000 },
        deploymentVersion: { deploymentName: name, buildId: name },
      }],
    });
  }
  for (const [list, detail] of [['schedules', /every 15 minutes/], ['task-queues', /workflow tasks/]]) {
    await checkPage(s.path(list), `hostile-${list}`);
    const { page, close } = await open(s.path(list));
    for (const name of names) {
      const shown = [...name].length > 30 ? name.slice(0, 30) : name;
      const link = page.locator('table a', { hasText: shown }).first();
      await page.goto(new URL(await link.getAttribute('href'), page.url()).href);
      assert.equal(await page.locator('h1 .id').textContent(), name);
      assert.match(await text(page), detail);
      assert.equal(await page.locator('main b b, main h1 b').count(), 0);
      await page.goBack();
    }
    await close();
  }
  await checkPage(s.path(), 'hostile-overview');
});

test('no page that links lead to takes a name, a value or an error for HTML', async () => {
  const evil = (name) => `"'></textarea></title><x-evil>${name}`;
  const own = await space('crawl', { Country: 'Keyword' });
  const { namespace, service } = own;
  const by = { namespace, identity: evil('operator'), reason: evil('reason') };
  const failure = { message: evil('message'), stackTrace: evil('trace'), applicationFailureInfo: { type: evil('type') } };
  const later = { initialInterval: { seconds: 3600 } };
  const queue = evil('queue');
  for (const [name, commands] of [['open', runActivity(later)], ['failed', fail(evil('error'))], ['parent', startChild(evil('child'))]]) {
    await own.start(evil(name), { type: evil('type'), queue, Country: evil('country') });
    await own.work(commands, queue);
  }
  await own.workActivity({ failure });
  await own.startActivity(evil('job'), { type: evil('type'), input: [evil('input')], retryPolicy: later });
  await own.workActivity({ failure });
  await own.schedule(evil('schedule'), { interval: [{ interval: { seconds: 86_400 } }] }, { type: evil('type'), queue, state: { notes: evil('notes') } });
  const executions = [{ workflowId: evil('open') }];
  await service.startBatchOperation({ ...by, jobId: evil('batch'), executions, signalOperation: { ...by, signal: evil('signal') } });
  const deploymentName = evil('deployment');
  await service.createWorkerDeployment({ ...by, deploymentName, requestId: 'a' });
  await service.createWorkerDeploymentVersion({ ...by, deploymentVersion: { deploymentName, buildId: evil('build') }, requestId: 'a' });
  await service.updateNamespace({ namespace, updateInfo: { description: evil('description'), ownerEmail: evil('owner') } });
  const { endpoint } = await own.operator.createNexusEndpoint({ spec: { name: namespace, target: { worker: { namespace, taskQueue: queue } } } });

  const first = [own.path(), own.path('settings'), '/namespaces', '/nexus-endpoints', `/nexus-endpoints/${endpoint.id}`, '/server', '/nodes'];
  first.push(`${own.path('workflows')}?query=${encodeURIComponent(evil('query'))}`, own.path('workflows', evil('missing')));
  // Two addresses of each path are enough: one with values, and one without.
  const pages = new Map(first.map((address) => [address, new URL(address, UI)]));
  let showing = 0;
  for (const address of pages.values()) {
    const response = await fetch(address);
    const html = await response.text();
    assert.ok(response.status < 500, address.href);
    if (!response.headers.get('content-type').startsWith('text/html')) continue;
    assert.ok(!html.includes('<x-evil'), address.href);
    showing += html.includes('&lt;x-evil');
    for (const [, link] of html.matchAll(/href="([^"#]+)/g)) {
      const next = new URL(link.replaceAll('&amp;', '&'), address);
      const key = `${next.pathname} ${next.search === ''}`;
      // A query would wait for a worker.
      if (next.pathname.startsWith(own.path()) && !next.pathname.endsWith('/query') && !pages.has(key)) pages.set(key, next);
    }
  }
  assert.ok(showing > 50, `only ${showing} of ${pages.size} pages show the texts`);
  await own.operator.deleteNexusEndpoint(endpoint);
  await own.close();
});
