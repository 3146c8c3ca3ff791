// The pages under a path, behind a proxy that refuses everything else (docs/operate/reverse-proxy.md).

import assert from 'node:assert/strict';
import { once } from 'node:events';
import { readFile } from 'node:fs/promises';
import { createServer, request as send } from 'node:http';
import test, { after, afterEach } from 'node:test';
import { freePort, startServer, until } from '../../shared/node/index.js';
import { CLIENT, startProvider } from '../src/provider.js';
import { ADMIN_KEY, PASSWORD, Visitor } from '../src/secured.js';

const PATH = '/tools/steadfast';
const LIKE_A_LINK = '<a href="/namespaces/default">/style.css</a>';
const ID_LIKE_A_PATH = '/namespaces/default';

const port = await freePort();
const refused = [];
let removesPath = false;

function forward(request, response) {
  if (!`${request.url}/`.startsWith(`${PATH}/`)) {
    refused.push(request.url);
    return response.writeHead(404).end();
  }
  const path = removesPath ? request.url.slice(PATH.length) || '/' : request.url;
  const inner = send({ host: '127.0.0.1', port, path, method: request.method, headers: request.headers });
  inner.on('response', (answer) => answer.pipe(response.writeHead(answer.statusCode, answer.headers)));
  inner.on('error', () => response.destroy());
  response.on('close', () => inner.destroy());
  request.pipe(inner);
}

const proxy = createServer(forward).listen(0, '127.0.0.1');
await once(proxy, 'listening');
const UI = `http://127.0.0.1:${proxy.address().port}${PATH}`;
const provider = await startProvider({ ada: { email: 'ada@example.com', email_verified: true } });
provider.open(`${UI}/sign-in/callback`);
Object.assign(process.env, { STEADFAST_ADMIN_KEY: ADMIN_KEY, STEADFAST_ADMIN_PASSWORD: PASSWORD, TEMPORAL_API_KEY: ADMIN_KEY });
const server = await startServer([
  '--ui-port', port, '--ui-public-path', PATH, '--oidc-issuer', provider.issuer, '--oidc-client-id', CLIENT.id,
  '--oidc-client-secret', CLIENT.secret, '--oidc-permissions-claim', 'realm_access.roles',
]);
Object.assign(process.env, { STEADFAST_UI: UI, STEADFAST_ADDRESS: server.address });
const { checkLayout, open, text } = await import('../src/browser.js');
const { COMPLETE, fail, space } = await import('../src/space.js');
const s = await space('path');

afterEach(() => assert.deepEqual(refused.splice(0), [], 'requests have left the path'));
after(async () => {
  await s.close();
  provider.close();
  proxy.close().closeAllConnections();
  await server.stop();
});

async function call(method, path, body, type = 'application/json') {
  const answer = await fetch(server.url + path, { method, body, headers: { authorization: `Bearer ${ADMIN_KEY}`, 'content-type': type } });
  assert.ok(answer.ok, `${path}: ${await answer.text()}`);
}

const press = (page, name) => page.getByRole('button', { name, exact: true }).click();

async function openAsAdmin(path) {
  const opened = await open(path);
  await opened.page.getByLabel('Or with an API key').fill(ADMIN_KEY);
  await press(opened.page, 'Sign in with the key');
  await opened.page.waitForLoadState();
  return opened;
}

/// Returns a function that writes a line to the job's log.
async function activeJob(queue, id) {
  const operate = (operation, args) => call('POST', `/jobs/v1/${s.namespace}/${queue}/${operation}`, JSON.stringify(args));
  await operate('add', { id });
  await operate('take', { token: 't', lockMs: 3_600_000 });
  await operate('log', { id, line: 'started' });
  return (line) => operate('log', { id, line });
}

/// Returns a function that appends to the stream.
async function workflowWithStream(id) {
  const path = `/streams/${s.namespace}/workflows/${encodeURIComponent(id)}/page`;
  await s.start(id, { queue: id });
  await call('PUT', path, undefined, 'text/html');
  return (words) => call('POST', path, words, 'text/html');
}

for (const verb of ['keeps', 'removes']) {
  test(`a user signs in, comes to the wanted page, sends a form and signs out, if the proxy ${verb} the path`, async (t) => {
    removesPath = verb === 'removes';
    t.after(() => (removesPath = false));
    const run = await s.start(verb);
    const wanted = `${s.path('workflows', verb, run, 'terminate')}?from=%2Fmail`;
    const { page, close } = await open(wanted);
    await page.getByLabel('User name').fill('admin');
    await page.getByLabel('Password').fill(PASSWORD);
    await press(page, 'Sign in');
    assert.equal(page.url(), UI + wanted);
    await page.getByLabel('Reason').fill(LIKE_A_LINK);
    await press(page, /^Terminate/);
    await page.locator('#state').getByText('Terminated at').waitFor();
    assert.ok((await text(page)).includes(LIKE_A_LINK));
    await page.goto(UI);
    await page.getByRole('link', { name: 'Account of user:admin' }).click();
    await press(page, 'Sign out');
    assert.match(await text(page), /You have signed out/);
    await close();
  });
}

test('single sign-on comes back to the wanted page, and the log names a claim only if it is missing', async () => {
  for (const [login, claims, wanted] of [['grace', { realm_access: { roles: [`${s.namespace}:read`] } }, s.path('workflows')], ['ada', {}, '/account']]) {
    provider.lies = claims;
    const { page, close } = await open(wanted);
    await page.getByRole('link', { name: /single sign-on/i }).click();
    await page.getByLabel('Login').fill(login);
    await press(page, 'Continue');
    await page.getByRole('link', { name: `Account of sso:${login}` }).waitFor();
    assert.equal(page.url(), UI + wanted);
    await close();
  }
  await until(() => /sso:ada@example.com gets no roles from the claim realm_access\.roles, .* email_verified/.test(server.log));
  assert.equal(server.log.match(/gets no roles/g).length, 1);
});

/// The attributes that begin with a slash, whatever their names, so that a new kind of address cannot be forgotten. The values of
/// fields are the exception: they return to the server.
function addressesIn(html) {
  const found = [...html.matchAll(/ (?!value=)([\w-]+)="(\/[^"]+|(?<=href=")\/)"/g)];
  return found.map(([, name, value]) => [name, value.replaceAll('&amp;', '&')]);
}

/// Follows all links and redirects, with one query string for each path. Returns the paths.
async function crawl() {
  const admin = new Visitor(UI);
  await admin.post(`${PATH}/sign-in`, { key: ADMIN_KEY });
  const found = new Map([[PATH + s.path(), PATH + s.path()]]);
  for (const address of found.values()) {
    const { status, headers, location, html } = await admin.request(address);
    assert.ok(status < 400, `${address} answers ${status}`);
    if (location?.startsWith(provider.issuer)) continue;
    const inPage = headers.get('content-type')?.startsWith('text/html') ? addressesIn(html) : [];
    for (const [name, link] of location ? [['location', location]] : inPage) {
      assert.ok(link.startsWith(`${PATH}/`) && !link.startsWith(PATH + PATH), `${address} has ${name}="${link}"`);
      const { pathname } = new URL(link, UI);
      const waitsForWorker = pathname.endsWith('/query');
      if (!name.endsWith('action') && !waitsForWorker && !found.has(pathname)) found.set(pathname, link);
    }
  }
  return [...found.keys()];
}

test('all links stay under the path, and lead to something', async (t) => {
  await workflowWithStream('crawled');
  await s.work(fail('declined'), 'crawled');
  await s.start('running');
  await s.startActivity('export', { input: ['long '.repeat(20_000)] });
  await s.schedule('hourly', { interval: [{ interval: { seconds: 3600 } }] }, { state: { paused: true } });
  await activeJob('mails', 'welcome');
  const paths = await crawl();
  t.diagnostic(`${paths.length} paths`);
  for (const part of ['/workflows/crawled', '/jobs/welcome/log', '/streams/download', '/activities/export', '/schedules/hourly', '/access', '/script.js']) {
    assert.ok(paths.some((path) => path.includes(part)), `no link has ${part}`);
  }
});

test('a workflow and its stream are live, and data that looks like a path is shown and downloaded unchanged', async () => {
  const append = await workflowWithStream(ID_LIKE_A_PATH);
  const { page, close } = await openAsAdmin(s.path('workflows', ID_LIKE_A_PATH));
  assert.equal(await page.locator('h1 .copy').getAttribute('data-copy'), ID_LIKE_A_PATH);
  await append(LIKE_A_LINK);
  await page.locator('.entries[data-view=text]').getByText(LIKE_A_LINK).waitFor();
  const [file] = await Promise.all([page.waitForEvent('download'), page.locator('.stream').getByText('Download').click()]);
  assert.equal(await readFile(await file.path(), 'utf8'), LIKE_A_LINK);
  await s.work(COMPLETE, ID_LIKE_A_PATH);
  await page.locator('#state').getByText('Completed at').waitFor();
  assert.ok(!(await text(page)).includes(PATH + ID_LIKE_A_PATH));
  await checkLayout(page, 'public-path');
  await close();
});

test('the log of a job is followed, also at the address that an answer names', async () => {
  const log = await activeJob('dumps', 'dump');
  const { page, close } = await openAsAdmin(s.path('job-queues', 'dumps', 'jobs', 'dump', 'log'));
  for (const line of ['/var/dumps', LIKE_A_LINK]) {
    await log(line);
    await page.locator('#log', { hasText: line }).waitFor();
  }
  assert.equal(await page.locator('#log').textContent(), `started\n/var/dumps\n${LIKE_A_LINK}\n`);
  await close();
});

test('keys go to the next and the previous row, back to the list, and to another list', async () => {
  for (const id of ['row-1', 'row-2', 'row-3']) await s.start(id, { type: 'Row' });
  await until(async () => (await s.statuses('WorkflowType="Row"')).length === 3);
  const list = `${s.path('workflows')}?query=WorkflowType%3D%22Row%22`;
  const { page, close } = await openAsAdmin(list);
  const rows = await page.locator('tbody tr').evaluateAll((all) => all.map((row) => row.querySelector('a').href));
  const steps = [['j j k Enter', rows[0]], [']', rows[1]], [']', rows[2]], ['[', rows[1]], ['u', UI + list], ['g j', UI + s.path('job-queues')]];
  for (const [keys, address] of steps) {
    const loaded = page.waitForEvent('load');
    for (const key of keys.split(' ')) await page.keyboard.press(key);
    await loaded;
    assert.equal(page.url(), address, keys);
  }
  await close();
});
