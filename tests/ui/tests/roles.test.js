// Each page and each form against each role. The server lists them from the place that declares them, so a new one is
// tried without a change here. It only needs a value below if its address has a new placeholder.

import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import test, { after } from 'node:test';
import { ADMIN_KEY, Visitor, startSecured } from '../src/secured.js';
import { until } from '../src/until.js';

const server = await startSecured('-n', 'other');
const { checkPage, closePage, open, UI } = await import('../src/browser.js');
const { COMPLETE, runActivity, space } = await import('../src/space.js');
const s = await space('shop');
const shop = s.namespace;
after(async () => {
  await s.close();
  await server.stop();
});

/// Only those who may read the namespace may see this name.
const SECRET = 'SecretOrder';
const runId = await s.start('order', { type: SECRET });
await s.work(runActivity());
const jobRunId = await s.startActivity('job', { type: SECRET });
await s.schedule('nightly', { interval: [{ interval: { seconds: 86_400 } }] }, { type: SECRET });
await s.service.startBatchOperation({ namespace: shop, jobId: 'batch', reason: SECRET, visibilityQuery: "WorkflowId = 'none'", cancellationOperation: {} });
await s.service.createWorkerDeployment({ namespace: shop, deploymentName: 'release', requestId: randomUUID() });
const { endpoint } = await s.operator.createNexusEndpoint({ spec: { name: 'payments', target: { worker: { namespace: shop, taskQueue: 'q' } } } });
const AS_ADMIN = { authorization: `Bearer ${ADMIN_KEY}` };
const addJob = (namespace, name) => fetch(`${server.http}/jobs/v1/${namespace}/mail/add`, { method: 'POST', body: JSON.stringify({ name }), headers: AS_ADMIN });
await addJob(shop, SECRET);
const cron = '0 0 29 2 *';
await fetch(`${server.http}/jobs/v1/${shop}/mail/upsertScheduler`, { method: 'POST', body: JSON.stringify({ id: 'digest', pattern: cron, job: {} }), headers: AS_ADMIN });
await s.service.startWorkflowExecution({
  namespace: shop, workflowId: 'leap', workflowType: { name: SECRET }, taskQueue: { name: 'q' }, requestId: randomUUID(), cronSchedule: cron,
});
const api = async (path, body) => (await fetch(`${server.http}/api/v1/namespaces/${shop}/${path}`, { method: body && 'POST', body: JSON.stringify(body), headers: AS_ADMIN })).json();
const url = 'http://127.0.0.1:1/';
const functions = [{ id: 'f', triggers: [{ event: SECRET }, { cron }], steps: { step: { runtime: { url } } } }];
const headers = { ...AS_ADMIN, 'x-inngest-env': shop };
await fetch(`${server.http}/fn/register`, { method: 'POST', body: JSON.stringify({ appName: 'app', url, functions }), headers });
const [eventId] = (await api('events', { json: JSON.stringify({ name: SECRET }) })).ids;
let functionRunId;
await until(async () => (functionRunId = (await api('function-runs')).runs?.[0].id));
await api('crontabs/backups', { file: { host: 'web1', user: 'root', path: `/etc/cron.d/${SECRET}` } });
await server.user('spare', `${shop}:read`);

/// The values of placeholders, by the part of the address before them.
const VALUES = {
  'namespaces/{namespace}': shop,
  'cron-workflows/{id}': 'leap',
  'crontabs/{name}': 'backups',
  'schedulers/{id}': 'digest',
  'workflows/{id}/{run_id}': `order/${runId}`,
  'workflows/{id}': 'order',
  'activities/{id}/{run_id}': `job/${jobRunId}`,
  'activities/{id}': 'job',
  'activities/{activity_id}': 'a',
  'job-queues/{name}': 'mail',
  'jobs/{id}': '1',
  'events/{id}': eventId,
  'functions/{id}': 'f',
  'function-runs/{id}': functionRunId,
  'schedules/{id}': 'nightly',
  'batch-operations/{id}': 'batch',
  'task-queues/{name}': 'orders',
  'worker-deployments/{name}': 'release',
  'nexus-endpoints/{id}': endpoint.id,
  'runbooks/{name}': 'full-disk',
  'principals/{name}': 'user%3Aspare',
};
const filled = (path) => Object.entries(VALUES).reduce((all, [from, to]) => all.replace(from, `${from.split('/')[0]}/${to}`), path);

const { html } = await new Visitor(UI, AS_ADMIN).request('/access/pages');
const ROUTES = [...html.matchAll(/<td>(GET|POST)<\/td><td><code>([^<]+)<\/code><\/td><td[^>]*>([^<]+)/g)]
  .map(([, method, path, needs]) => ({ method, path, needs, address: filled(path) }));

/// Who tries, by their one role. `none` has signed in without a role.
const ALL = ['none', 'shop:worker', 'shop:read', 'shop:write', 'shop:admin', 'other:admin', '*:read', '*:write', '*:admin'];
const ALLOWED = {
  nothing: ['nobody', ...ALL],
  'a sign-in': ALL,
  'read in the namespace': ['shop:read', 'shop:write', 'shop:admin', '*:read', '*:write', '*:admin'],
  'write in the namespace': ['shop:write', 'shop:admin', '*:write', '*:admin'],
  'admin in the namespace': ['shop:admin', '*:admin'],
  'admin in any namespace': ['shop:admin', 'other:admin', '*:admin'],
  'read in all namespaces': ['*:read', '*:write', '*:admin'],
  'admin in all namespaces': ['*:admin'],
};
const keys = {};
const visitors = { nobody: new Visitor(UI) };
for (const [index, role] of ALL.entries()) {
  keys[role] = await server.key(`k${index}`, [role === 'none' ? 'default:read' : role.replace('shop', shop)]);
  visitors[role] = await new Visitor(UI).signIn(keys[role]);
}
await server.revoke(keys.none.name, 'default:read');

const send = (role, { method, address }) => (method === 'GET' ? visitors[role].request(address) : visitors[role].post(address));
const about = (role, { method, path }) => `${role}: ${method} ${path}`;
/// The calls of the API that the server has refused.
const refusedCalls = async () => (await server.audit({ outcome: 'AUDIT_OUTCOME_REFUSED' })).filter(({ action }) => !['OpenPage', 'SignIn'].includes(action));

test('the declarations are sound', () => {
  assert.ok(ROUTES.length > 100);
  for (const { method, path, needs, address } of ROUTES) {
    assert.ok(ALLOWED[needs] && !address.includes('{'), `this test does not know ${path}, which needs ${needs}`);
    assert.equal(needs === 'nothing', path.startsWith('/sign-in'), path);
    if (path.startsWith('/namespaces/')) assert.match(needs, method === 'GET' ? / in / : /^(write|admin) in (the|all)/, path);
    if (method === 'POST' && needs === 'a sign-in') assert.match(path, /^\/(account\/|sign-out|time-zone)/);
  }
});

test('everybody else is refused, learns nothing and changes nothing', async () => {
  const before = await server.audit({ outcome: 'AUDIT_OUTCOME_DONE' });
  for (const route of ROUTES) {
    await Promise.all(Object.keys(visitors).filter((role) => !ALLOWED[route.needs].includes(role)).map(async (role) => {
      const { status, location, text, html } = await send(role, route);
      if (role !== 'nobody') assert.ok(status === 403 && text.includes(`You need the role ${route.needs.replace('the namespace', shop)} `), about(role, route));
      else if (route.method === 'GET') assert.match(location ?? '', /^\/sign-in/, about(role, route));
      else assert.equal(status, 401, about(role, route));
      assert.ok(!html.includes(SECRET), about(role, route));
    }));
  }
  assert.deepEqual(await server.audit({ outcome: 'AUDIT_OUTCOME_DONE' }), before);
  assert.match((await server.audit({ principal: keys['other:admin'].name, action: 'OpenPage' })).at(-1).detail, /^needs /);
  // A namespace that exists looks like one that does not.
  const [real, missing] = await Promise.all([shop, 'missing'].map(async (name) => (await visitors['other:admin'].request(`/namespaces/${name}`)).text.replaceAll(name, '')));
  assert.equal(real, missing);
});

/// The pages as an admin gets them, by their paths.
const seen = new Map();

test('each page works with each role that it names', async () => {
  for (const route of ROUTES.filter(({ method, needs }) => method === 'GET' && needs !== 'nothing')) {
    await Promise.all(ALLOWED[route.needs].map(async (role) => {
      const { status, html, headers } = await send(role, route);
      // These need more than the address, or are about something that not everybody has.
      const mayFail = /\/(data|charts|expected-errors\/new|streams\/\w+|start-batch-operation|start-bulk-action|job-queues\/.*\/change|account\/password|principals\/.*)$/.test(route.path);
      assert.ok(status < 400 || (mayFail && [400, 404].includes(status)), `${about(role, route)}: ${status}`);
      assert.equal(headers.get('cache-control'), 'no-store', route.path);
      if (role === '*:admin' && headers.get('content-type')?.startsWith('text/html')) seen.set(route.path, html);
      if (role === 'other:admin') assert.ok(!html.includes(shop), about(role, route));
      const forms = html.match(/<form[^>]*method="post"[^>]*>(<input type="hidden" name="csrf")?/g) ?? [];
      assert.ok(forms.every((form) => form.endsWith('"csrf"')) && !html.includes('formmethod'), about(role, route));
    }));
  }
  assert.deepEqual(await refusedCalls(), []);
});

const SLOW = "WorkflowType = 'Slow'";

/// A namespace with something of each kind that has an action.
async function fullSpace() {
  const full = await space('full', { Country: 'Keyword' });
  const { namespace, service } = full;
  const failure = { message: 'no stock', applicationFailureInfo: {} };
  await full.startActivity('failed', { retryPolicy: { maximumAttempts: 1 } });
  await full.workActivity({ failure });
  await full.start('stuck');
  await full.work(runActivity({ initialInterval: { nanos: 1_000_000 }, backoffCoefficient: 1 }));
  for (let attempt = 0; attempt < 5; attempt++) await full.workActivity({ failure });
  await full.startActivity('waiting');
  await addJob(namespace, 'welcome');
  await full.schedule('paused', { interval: [{ interval: { seconds: 86_400 } }] }, { state: { paused: true } });
  const build = { deploymentName: 'release', buildId: 'b1' };
  await full.start('done', { queue: 'versioned' });
  const work = full.work(COMPLETE, 'versioned', build);
  await until(() => service.setWorkerDeploymentCurrentVersion({ namespace, ...build }).catch(() => false), 'the build');
  await work;
  for (const id of ['a', 'b', 'c']) await full.start(id, { type: 'Slow', queue: 'unpolled' });
  await service.startBatchOperation({
    namespace, jobId: 'slow', reason: 'r', visibilityQuery: SLOW, maxOperationsPerSecond: 0.01, signalOperation: { signal: 's' },
  });
  await server.api(`namespaces/${namespace}/saved-views/mine`, { view: { query: SLOW } });
  await full.close();
  return namespace;
}

/// These have no actions, and take long: a query waits for a worker.
const UNEXPLORED = /^\/runbooks\/|\/query$|\.(csv|json)$/;

/// Follows all links from `start`. Returns the texts of all links and buttons, and those that lead to a refusal.
async function explore(visitor, role, start) {
  const [texts, refused, known] = [new Set(), new Set(), new Set()];
  const visit = async (url, from) => {
    // Lists link to themselves without end, so each name in a query counts only once.
    const marks = (url.search ? [...url.searchParams.keys()] : ['']).map((name) => `${url.pathname}?${name}`);
    if (url.origin !== UI || UNEXPLORED.test(url.pathname) || marks.every((mark) => known.has(mark))) return;
    for (const mark of marks) known.add(mark);
    const { status, location, html } = await visitor.request(url);
    if (status === 403) return refused.add(`GET ${url.pathname} on ${from}`);
    const next = location ? [new URL(location, url)] : [];
    for (const [, name, attributes, text] of html.matchAll(/<(a|form|button)\b([^>]*)>([^<]*)/g)) {
      const address = attributes.match(/ (?:href|action|formaction)="([^"]*)"/)?.[1].replaceAll('&amp;', '&');
      const to = new URL(address ?? '', url);
      if (address || name === 'button') texts.add(text);
      if (/ method="post"| formaction=/.test(attributes)) {
        // Sending the form would change the data. The other tests prove that a form refuses as it is declared.
        const route = ROUTES.find(({ method, path }) => method === 'POST' && new RegExp(`^${path.replace(/{\w+}/g, '[^/]+')}$`).test(to.pathname));
        if (route && !ALLOWED[route.needs].includes(role)) refused.add(`POST ${to.pathname} on ${url.pathname}`);
      } else if (address) next.push(to);
    }
    await Promise.all(next.map((to) => visit(to, url.pathname)));
  };
  await visit(new URL(start, UI));
  return { texts: [...texts], refused: [...refused] };
}

test('no page offers what the visitor may not do', async () => {
  const namespace = await fullSpace();
  const [reader, writer] = await Promise.all(['read', 'write'].map(async (role) => {
    // The second namespace is empty.
    const key = await server.key(`explorer-${role}`, [`${namespace}:${role}`, 'other:read']);
    return explore(await new Visitor(UI).signIn(key), `shop:${role}`, `/namespaces/${namespace}/workflows?query=${SLOW}`);
  }));
  assert.deepEqual([reader.refused, writer.refused], [[], []]);
  // Some actions open their form within a page that a reader may see.
  assert.deepEqual(reader.texts.filter((text) => text.endsWith('…')).sort(), ['Query the workflow…', 'Settings…']);
  const actions = [
    'Signal…', 'Retry now', 'Retry these…', 'Start again', 'Add a job…', 'Start an activity…', 'Backfill…', 'Stop…', 'Change limit…', 'Save this view…', 'Delete this view…',
  ];
  assert.deepEqual(actions.filter((text) => !writer.texts.includes(text)), []);
});

test('no page breaks the content security policy, and each answer has it', async () => {
  const { page } = await open('/account', { extraHTTPHeaders: AS_ADMIN });
  // Loading each page takes long, so one open page takes the bodies of all. The foreign image at the end must be noticed.
  const violations = await page.evaluate((bodies) => new Promise((resolve) => {
    const found = [];
    document.addEventListener('securitypolicyviolation', ({ violatedDirective, blockedURI }) => {
      if (blockedURI.includes('the-end')) resolve(found);
      else found.push(violatedDirective);
    });
    for (const body of bodies) document.body.innerHTML = body.replace(/^.*<body[^>]*>/s, '');
    document.body.innerHTML = '<img src="https://the-end.invalid/">';
  }), [...seen.values()]);
  assert.deepEqual(violations, []);
  await closePage(page);
  // Scripts do not run when they are inserted in this way.
  assert.ok(seen.size > 50);
  for (const [path, html] of seen) assert.doesNotMatch(html, /<script(?! src="\/script\.js)|<[^>]*\son\w+=|="javascript:/, path);
  for (const address of ['/', '/sign-in', '/style.css', '/healthz', '/metrics', '/swagger.json', '/nexus/callback', '/unknown']) {
    const { headers } = await visitors.nobody.request(address);
    assert.match(headers.get('content-security-policy'), /^default-src 'none';(?!.*unsafe).*frame-ancestors 'none'/, address);
    assert.deepEqual([headers.get('x-content-type-options'), headers.get('x-frame-options')], ['nosniff', 'DENY'], address);
  }
});

test('a stream is read with the session, until the role or the session ends', async () => {
  const stream = `${server.http}/streams/${shop}/workflows/order/log`;
  const write = (method, body) => fetch(stream, { method, body, headers: { ...AS_ADMIN, 'content-type': 'text/plain' } });
  await write('PUT', 'one ');
  const key = await server.key('watcher', [`${shop}:read`]);
  const { page } = await open('/sign-in');
  await page.request.post(`${UI}/sign-in`, { form: { key: key.key }, headers: { 'user-agent': await page.evaluate(() => navigator.userAgent) } });
  for (const [state, end, next] of [
    ['Not allowed', () => server.revoke(key.name, `${shop}:read`), () => server.grant(key.name, `${shop}:read`)],
    ['Signed out', () => page.context().clearCookies({ name: /session/ }), () => {}],
  ]) {
    await page.goto(UI + filled('/namespaces/{namespace}/workflows/{id}'));
    await page.locator('.stream').getByText('Live', { exact: true }).waitFor();
    assert.match(await page.locator('[data-view=text]').innerText(), /^one /);
    await end();
    // It ends the request that waits.
    await write('POST', 'more ');
    await page.locator('.stream').getByText(state).waitFor();
    await next();
  }
  await closePage(page);
});

test('the pages about access fit every screen', async () => {
  const pages = { keys: '/access/keys', grant: '/access/grant' };
  for (const [name, path] of Object.entries(pages)) await checkPage(path, `access-${name}`, { extraHTTPHeaders: AS_ADMIN });
});

test('an admin chooses who may call an endpoint', async () => {
  const admin = visitors['*:admin'];
  assert.equal((await admin.post(filled('/nexus-endpoints/{id}/callers'), { namespaces: 'other\r\ndefault\r\n' })).status, 303);
  assert.match((await admin.request('/nexus-endpoints')).text, /payments.*default, other/);
});

test('the admin of a namespace cannot give a role in another one', async () => {
  const { text } = await visitors['other:admin'].post('/access/grant', { principal: 'jwt:friend', namespace: shop, role: 'read' });
  assert.match(text, /has no role in this namespace; GrantRole needs admin\. Nothing was changed/);
});

// This comes last, because the forms end and delete what the other tests look at.
test('each form works with each role that it names', async () => {
  const before = await refusedCalls();
  const forms = ROUTES.filter(({ method, needs }) => method === 'POST' && needs !== 'nothing');
  for (const route of forms.sort((a, b) => /delete|terminate/.test(a.path) - /delete|terminate/.test(b.path))) {
    // Only an admin of the server may delete a user.
    for (const role of route.path.includes('principals') ? ['*:admin'] : ALLOWED[route.needs]) {
      const { status } = await send(role, route);
      assert.ok(status < 500 && status !== 401 && status !== 403, `${about(role, route)}: ${status}`);
      if (/^\/(account\/)?sign-out/.test(route.path)) await visitors[role].signIn(keys[role]);
    }
  }
  assert.deepEqual(await refusedCalls(), before);
});
