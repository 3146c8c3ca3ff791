// Serves the functions, sends their events, and fails if a run does not end as it should.
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { setTimeout as sleep } from 'node:timers/promises';
import { serve } from 'inngest/node';
import { baseUrl, inngest } from './client.js';
import { reindex } from './debounce.js';
import { mail, newsletter } from './fan-out.js';
import { onboarding } from './onboarding.js';

const app = createServer(serve({ client: inngest, functions: [onboarding, newsletter, mail, reindex] })).listen(0, '127.0.0.1');
await once(app, 'listening');
// This request makes the app register its functions with the server.
const registered = await fetch(`http://127.0.0.1:${app.address().port}/api/inngest`, { method: 'PUT' });
assert.ok(registered.ok, `the app cannot register at ${baseUrl}: ${await registered.text()}`);

const get = async (path) => (await (await fetch(`${baseUrl}/v1/${path}`)).json()).data;

/** Waits until the run of an event has ended, or has an open step with this name. */
async function runOf(eventId, stepName) {
  for (const end = Date.now() + 60_000; Date.now() < end; await sleep(50)) {
    const [run] = await get(`events/${eventId}/runs`);
    if (!run) continue;
    if (run.status !== 'Running') return run;
    if (stepName && (await get(`runs/${run.run_id}/jobs`)).some(({ name }) => name === stepName)) return run;
  }
  throw new Error(`the run of the event ${eventId} does not progress`);
}

const resultOf = async (eventId) => (await runOf(eventId)).output;

async function send(name, ...all) {
  return (await inngest.send(all.map((data) => ({ name, data })))).ids;
}

console.log('\nEvents: onboarding');
const [ada, bob] = ['Ada', 'Bob'].map((name) => ({ name, user: randomUUID() }));
const signedUp = await send('user/signed-up', ada, bob);
await runOf(signedUp[0], 'first project');
await send('project/created', { user: ada.user, title: 'Analytical engine' });
assert.equal(await resultOf(signedUp[1]), 'reminded');
await resultOf(signedUp[0]);

console.log('\nEvents: fan-out');
const [published] = await send('newsletter/published', {});
assert.deepEqual(await Promise.all((await resultOf(published)).map(resultOf)), ['ada', 'bob', 'cleo', 'dan']);

console.log('\nEvents: debounce');
const document = randomUUID();
const changes = await send('document/changed', ...[1, 2, 3, 4, 5].map((version) => ({ document, version })));
assert.equal(await resultOf(changes.at(-1)), 5);

app.closeAllConnections();
app.close();
