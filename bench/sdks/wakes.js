// The load of bench/wakes: `node wakes.js ADDRESS URL WAKES STEPS...`. A wake is a signal, one step, and the commit that lets go of the run.
// The worker is a child process, so that its CPU includes nothing of the caller.
'use strict';
const assert = require('node:assert/strict');
const { fork } = require('node:child_process');
const { once } = require('node:events');
const { setTimeout } = require('node:timers/promises');
const { connect, serve, workflow } = require('../../clients/workflows/dist/index.js');

const [address, url, ...numbers] = process.argv.slice(2);
const [wakes, ...lengths] = numbers.map(Number);
const options = { address, taskQueue: 'wakes' };
// Each wake adds a step. A run is replaced before that has made it much longer.
const GROWTH_MAX = 0.2;

async function work() {
  let steps = 0;
  const sleeper = workflow('sleeper', async (ctx, length) => {
    for (let step = 0; step < length; step++) await ctx.step(`step-${step}`, () => ++steps);
    for (let step = length; ; step++) {
      await ctx.signal('wake');
      await ctx.step(`step-${step}`, () => ++steps);
    }
  });
  const onError = (error) => {
    console.error(error);
    process.exit(1);
  };
  await serve({ ...options, workflows: [sleeper], onError });
  process.on('message', () => process.send({ steps, ...process.cpuUsage() }));
  process.on('disconnect', () => process.exit());
  process.send('ready');
}

async function untilIdle({ workflowId }) {
  const describe = async () => (await fetch(`${url}/api/v1/namespaces/default/workflows/${workflowId}`)).json();
  while ((await describe()).pendingWorkflowTask) await setTimeout(10);
}

async function usage(worker) {
  worker.send('usage');
  const [{ steps, user, system }] = await once(worker, 'message');
  return { steps, ms: (user + system) / 1000 };
}

/** Returns the worker's CPU in ms. */
async function wake(worker, run) {
  const before = await usage(worker);
  await run.signal('wake');
  await untilIdle(run);
  const after = await usage(worker);
  assert.equal(after.steps, before.steps + 1);
  return after.ms - before.ms;
}

function print(rows) {
  const median = ({ costs }) => costs.toSorted((a, b) => a - b)[costs.length >> 1];
  console.log("| steps before | worker's CPU for a wake, median ms | mean ms | median ÷ the first row |\n|--:|--:|--:|--:|");
  for (const row of rows) {
    const mean = row.costs.reduce((sum, cost) => sum + cost) / wakes;
    const cells = [median(row), mean, median(row) / median(rows[0])].map((cell) => cell.toFixed(2));
    console.log(`| ${row.length} | ${cells.join(' | ')} |`);
  }
}

async function measure() {
  const worker = fork(__filename, [address]).on('exit', (code) => assert.equal(code, 0, 'the worker has failed'));
  await once(worker, 'message');
  const client = connect(options);
  const rows = lengths.map((length) => ({ length, costs: [] }));
  // The rows take turns, so that noise and the compiler's progress hit each of them.
  for (let turn = 0; turn < wakes; turn++) {
    for (const row of rows.filter(({ length }) => turn % Math.ceil(length * GROWTH_MAX) === 0)) {
      row.run = await client.start('sleeper', { args: [row.length] });
      await untilIdle(row.run);
    }
    for (const row of rows) row.costs.push(await wake(worker, row.run));
  }
  print(rows);
  worker.disconnect();
}

if (process.send) work();
else measure();
