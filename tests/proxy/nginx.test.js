// The command and the configuration of docs/operate/reverse-proxy.md, with a real nginx.

import assert from 'node:assert/strict';
import test, { after, before } from 'node:test';
import { startServer } from '../shared/node/index.js';
import { ADMIN_KEY, PASSWORD, Visitor } from '../ui/src/secured.js';
import { argumentsOf, example } from './src/manual.js';
import { startNginx } from './src/nginx.js';

const WORKFLOWS = '/steadfast/namespaces/default/workflows';
let nginx, server;

before(async () => {
  Object.assign(process.env, { STEADFAST_ADMIN_KEY: ADMIN_KEY, STEADFAST_ADMIN_PASSWORD: PASSWORD });
  nginx = await startNginx();
  const command = example('reverse-proxy.md', 'steadfast dev', { 'https://tools.example.com': nginx.origin });
  server = await startServer([...argumentsOf('steadfast dev', command), '--ui-port', nginx.uiPort]);
});
after(() => Promise.all([nginx?.stop(), server?.stop()]));

async function signIn() {
  const visitor = new Visitor(nginx.origin, { origin: nginx.origin });
  const form = await visitor.request((await visitor.request(WORKFLOWS)).location);
  const [, next] = form.html.match(/name="next" value="([^"]+)"/);
  assert.equal((await visitor.post('/steadfast/sign-in', { name: 'admin', password: PASSWORD, next })).location, WORKFLOWS);
  return visitor;
}

/// Returns the address of the run's page.
async function startWorkflow(id) {
  const answer = await fetch(`${server.url}/api/v1/namespaces/default/workflows/${encodeURIComponent(id)}`, {
    method: 'POST',
    headers: { authorization: `Bearer ${ADMIN_KEY}` },
    body: JSON.stringify({ workflowType: { name: 'Order' }, taskQueue: { name: 'orders' } }),
  });
  assert.equal(answer.status, 200);
  return `${WORKFLOWS}/${encodeURIComponent(id)}/${(await answer.json()).runId}`;
}

test('the path alone leads to a page whose assets and links work', async () => {
  const visitor = await signIn();
  let page = await visitor.request('/steadfast');
  while (page.location) page = await visitor.request(page.location);
  const links = [...page.html.matchAll(/ (?:href|src)="(\/[^"]*)"/g)].map(([, link]) => link.replaceAll('&amp;', '&'));
  assert.ok(links.includes(WORKFLOWS));
  for (const link of new Set(links)) assert.ok((await visitor.request(link)).status < 400, link);
});

test('an id keeps its slashes and escapes', async () => {
  const id = '/orders//7?a=%2F';
  const page = await (await signIn()).request(await startWorkflow(id));
  assert.equal(page.status, 200);
  assert.ok(page.html.includes(`data-workflow-id="${id}"`));
});

test('a form may be larger than nginx allows by default', async () => {
  const [visitor, run] = [await signIn(), await startWorkflow('large')];
  const [, argument] = (await visitor.request(`${run}/signal`)).html.match(/<textarea[^>]* name="([^"]+)"/);
  const sent = await visitor.post(`${run}/signal`, { name: 'attach', [argument]: JSON.stringify('x'.repeat(1_500_000)) });
  assert.equal(sent.status, 303);
  assert.match((await visitor.request(sent.location)).text, /attach/);
});
