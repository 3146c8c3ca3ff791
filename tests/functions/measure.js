// Measures functions for docs/reference/performance.md: node measure.js HTTP_ADDRESS PID_OF_THE_SERVER. The app has no SDK, so that it uses little CPU.
import { once } from 'node:events';
import { readFileSync, readdirSync } from 'node:fs';
import { createServer, request } from 'node:http';
import { setTimeout as sleep } from 'node:timers/promises';

const [address, pid] = process.argv.slice(2);
const [WAITS, RUNS, STEPS] = [10_000, 1000, 20];

function post(path, body) {
  return new Promise((resolve, reject) => {
    const done = (response) => response.resume().on('end', () => (response.statusCode === 200 ? resolve() : reject(response.statusCode)));
    request(`http://${address}${path}`, { method: 'POST' }, done).end(JSON.stringify(body));
  });
}

/** Microseconds of the store's threads that write, and of all other threads. */
function cpu() {
  const used = { writer: 0, rest: 0 };
  for (const task of readdirSync(`/proc/${pid}/task`)) {
    const read = (file) => readFileSync(`/proc/${pid}/task/${task}/${file}`, 'utf8');
    used[/writer|applier/.test(read('comm')) ? 'writer' : 'rest'] += read('schedstat').split(' ')[0] / 1000;
  }
  return used;
}

let [calls, onResult] = [0, () => {}];
const app = createServer(async (incoming, response) => {
  const { event, steps } = JSON.parse(Buffer.concat(await incoming.toArray()));
  const done = Object.keys(steps).length;
  const wait = { id: 'w', op: 'WaitForEvent', name: 'paid', opts: { timeout: '1h', if: 'async.data.order == event.data.order' } };
  const next = event.name === 'wait' ? done < 1 && wait : done < STEPS && { id: `s${done}`, op: 'StepRun', data: done };
  calls++;
  if (!next) onResult();
  response.writeHead(next ? 206 : 200, { 'x-inngest-sdk': 'none' }).end(JSON.stringify(next ? [next] : null));
}).listen(0, '127.0.0.1');
await once(app, 'listening');
const url = `http://127.0.0.1:${app.address().port}/`;
const functions = ['wait', 'count'].map((id) => ({ id, triggers: [{ event: id }], steps: { step: { runtime: { url } } } }));
await post('/fn/register', { appName: 'measure', url, functions });

async function start(name, count, callsEach) {
  const end = calls + count * callsEach;
  for (let first = 0; first < count; first += 1000) {
    await post('/e/any', Array.from({ length: 1000 }, (_, n) => ({ name, data: { order: first + n } })));
  }
  while (calls < end) await sleep(10);
  await sleep(500);
}

const [before, began] = [cpu(), performance.now()];
await start('count', RUNS, STEPS + 1);
const perCall = (part) => ((cpu()[part] - before[part]) / calls).toFixed(0);
console.log(`a call: ${perCall('rest')} µs, and ${perCall('writer')} µs for its commit; ${((calls * 1000) / (performance.now() - began - 500)).toFixed(0)} calls/s`);

/** Sends events one at a time, and prints how long `done` takes for each. */
async function time(what, name, done) {
  const times = [];
  for (let n = 0; n < 2000; n++) {
    const [sent, called] = [performance.now(), new Promise((resolve) => (onResult = resolve))];
    const stored = post('/e/any', { name, data: { order: (orders++ * 7919) % (WAITS + 4000) } });
    await done(stored, called);
    times.push(performance.now() - sent);
    await stored;
    await sleep(5);
  }
  times.sort((a, b) => a - b);
  console.log(`${what}: ${times[1000].toFixed(2)} ms (p50), ${times[1980].toFixed(2)} ms (p99)`);
}

let orders = 0;
// So many still wait at the end.
await start('wait', WAITS + 4000, 1);
await sleep(3000);
await time('an event that nothing waits for is on disk', 'other', (stored) => stored);
await time('an event has found its run and is on disk', 'paid', (stored) => stored);
await time('the app is called with it', 'paid', (_, called) => called);
process.exit(0);
