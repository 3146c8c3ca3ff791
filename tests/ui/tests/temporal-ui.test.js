// Temporal's own web UI as a client of a server with TLS and access control (docs/reference/security.md#temporals-web-ui).

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { generateKeyPairSync, sign } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test, { after } from 'node:test';
import { chromium } from 'playwright-core';
import { binary } from '../src/own_server.js';
import { startSecured } from '../src/secured.js';
import { startTemporalUi } from '../src/temporal_ui.js';
import { PATIENCE_MS } from '../src/until.js';

/// Chromium needs less CPU time if it imitates no GPU, and prepares no address bar.
const FRUGAL = ['--disable-gpu', '--disable-software-rasterizer', '--disable-features=WebUIOmniboxPopup,WebUIOmniboxAimPopup'];

const folder = mkdtempSync(join(tmpdir(), 'steadfast-ui-'));
const [certificate, privateKey, jwtKeys] = ['server.pem', 'server.key', 'keys.json'].map((name) => join(folder, name));
execFileSync('openssl', [
  ...'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 1 -subj /CN=server'.split(' '),
  '-addext', 'subjectAltName=DNS:localhost,IP:127.0.0.1', '-addext', 'basicConstraints=CA:FALSE', '-keyout', privateKey, '-out', certificate,
], { stdio: 'pipe' });
const provider = generateKeyPairSync('ec', { namedCurve: 'P-256' });
writeFileSync(jwtKeys, JSON.stringify({ keys: [{ ...provider.publicKey.export({ format: 'jwk' }), kid: 'one' }] }));

function jwt(claims) {
  const parts = [{ alg: 'ES256', kid: 'one' }, { sub: 'ann', exp: Math.floor(Date.now() / 1000) + 600, ...claims }];
  const text = parts.map((part) => Buffer.from(JSON.stringify(part)).toString('base64url')).join('.');
  return `${text}.${sign('sha256', Buffer.from(text), { key: provider.privateKey, dsaEncoding: 'ieee-p1363' }).toString('base64url')}`;
}

const server = await startSecured('--tls-cert-file', certificate, '--tls-key-file', privateKey, '--jwt-keys', jwtKeys, '--jwt-audience', 'steadfast');
Object.assign(process.env, { TEMPORAL_ADDRESS: process.env.STEADFAST_ADDRESS, TEMPORAL_TLS_SERVER_CA_CERT_PATH: certificate });
let ui, browser, s;
after(async () => {
  ui?.stop();
  await browser?.close();
  await s?.close();
  await server.stop();
  rmSync(folder, { recursive: true });
});

/// Opens a page for a visitor who has signed in. `failures` are the UI's calls that have failed, and the errors of its script.
async function visit(path, token) {
  const context = await browser.newContext({ viewport: { width: 1280, height: 800 } });
  context.setDefaultTimeout(PATIENCE_MS);
  // `start-dev` cannot switch the UI's sign-in on. So we set the cookie that a sign-in leaves, and change this one setting.
  const user = JSON.stringify({ Name: 'Ann', AccessToken: token, IDToken: jwt({ aud: 'temporal-ui' }) });
  await context.addCookies([{ name: 'user0', value: Buffer.from(user).toString('base64'), url: ui.address }]);
  await context.addInitScript(() => {
    // `route` would stop each of the page's many files, which costs seconds.
    const real = fetch;
    globalThis.fetch = async (address, options) => {
      const answer = await real(address, options);
      return String(address).includes('/api/v1/settings') ? Response.json({ ...(await answer.json()), Auth: { Enabled: true } }) : answer;
    };
    // Without a GPU, the animations of a running workflow keep a core busy.
    const still = new CSSStyleSheet();
    still.replaceSync('*, ::before, ::after { animation: none !important; transition: none !important }');
    document.adoptedStyleSheets.push(still);
  });
  const page = await context.newPage();
  const failures = [];
  page.on('response', (answer) => answer.url().includes('/api/') && !answer.ok() && failures.push(`${answer.status()} ${new URL(answer.url()).pathname}`));
  page.on('pageerror', (error) => failures.push(String(error)));
  await page.goto(ui.address + path);
  return { page, failures };
}

const follow = (page, name) => page.locator('a:visible', { hasText: new RegExp(`^\\s*${name}\\s*$`) }).first().click();

/// Waits for the texts, checks that the page shows no error, and takes a picture if SCREENSHOTS is set.
async function shows(page, name, ...texts) {
  for (const text of texts) await page.locator('main').getByText(text).filter({ visible: true }).first().waitFor();
  assert.deepEqual(await page.locator('[role=alert]:visible').allInnerTexts(), [], name);
  if (process.env.SCREENSHOTS) await page.screenshot({ path: `${process.env.SCREENSHOTS}/temporal-ui-${name}.png` });
}

const access = (...words) => execFileSync(binary(), ['access', ...words], { encoding: 'utf8', stdio: 'pipe' });

// The server has the namespace `default`, too. The visitors have no role in it.
test("Temporal's web UI", async (t) => {
  const { space, runActivity } = await import('../src/space.js');
  ui = await startTemporalUi(process.env.STEADFAST_ADDRESS, readFileSync(certificate));
  browser = await chromium.launch({ executablePath: process.env.CHROMIUM, args: FRUGAL });
  s = await space('shop');
  await s.start('order-1');
  await s.work(runActivity());
  await s.schedule('nightly', { interval: [{ interval: { seconds: 86_400 } }] }, { state: { paused: true } });
  const heartbeat = { workerInstanceKey: 'a', workerIdentity: 'payments-1', taskQueue: 'payments', status: 1 };
  await s.service.recordWorkerHeartbeat({ namespace: s.namespace, workerHeartbeat: [heartbeat] });
  const [RUNNING, TERMINATED] = [1, 5];
  const status = async () => (await s.service.describeWorkflowExecution({ namespace: s.namespace, execution: { workflowId: 'order-1' } })).workflowExecutionInfo.status;
  const reader = jwt({ aud: 'steadfast', permissions: [`${s.namespace}:read`] });

  // All steps share one page, because the UI takes seconds to load.
  const { page, failures } = await visit('/namespaces', reader);
  const dialog = page.locator('dialog[open]');

  await t.test('a reader with a JWT sees one namespace, and what is in it', async () => {
    await shows(page, 'namespaces', s.namespace);
    assert.deepEqual(await page.locator('main table a').allInnerTexts(), [s.namespace]);
    await follow(page, s.namespace);
    await shows(page, 'namespace', 'Retention Period', 'ExecutionStatus');
    await follow(page, 'Schedules');
    await shows(page, 'schedules', '1 Schedule', 'nightly');
    await follow(page, 'Workers');
    await shows(page, 'workers', 'payments-1');
    await follow(page, 'Workflows');
    await shows(page, 'workflows', '1 Workflow', 'OrderPayment');
    await follow(page, 'order-1');
    await page.getByTestId('history-tab').click();
    await shows(page, 'history', 'Workflow Execution Started', 'Activity Task Scheduled', 'reserveStock');
    assert.deepEqual(failures, []);
  });

  await t.test('a reader may not terminate a workflow', async () => {
    await page.locator('button:visible', { hasText: 'More Actions' }).click();
    await page.locator('[role=menuitem]:visible', { hasText: 'Terminate' }).click();
    await dialog.getByTestId('confirm-modal-button').click();
    await dialog.getByText('Request unauthorized.').waitFor();
    assert.deepEqual(failures.splice(0), [`403 /api/v1${s.path('workflows', 'order-1')}/terminate`]);
    assert.equal(await status(), RUNNING);
  });

  await t.test('a writer terminates a workflow', async () => {
    access('grant', 'jwt:ann', `${s.namespace}:write`);
    await dialog.getByTestId('confirm-modal-button').click();
    await shows(page, 'terminated', 'Workflow Execution Terminated');
    assert.equal(await status(), TERMINATED);
    assert.deepEqual(failures, []);
  });

  await t.test("the UI's server passes JWTs and API keys on, and neither opens another namespace", async () => {
    const [key] = access('create-key', 'ui', '--role', `${s.namespace}:read`).match(/steadfast_\S+/);
    const list = async (namespace, headers) => (await fetch(`${ui.address}/api/v1/namespaces/${namespace}/workflows`, { headers })).status;
    for (const token of [reader, key]) {
      const headers = { authorization: `Bearer ${token}` };
      assert.deepEqual([await list(s.namespace, headers), await list('default', headers)], [200, 403]);
    }
    assert.equal(await list(s.namespace), 403);
  });
});
