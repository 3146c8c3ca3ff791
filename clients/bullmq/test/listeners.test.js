'use strict';
// Listeners get the events beyond a queue's limits, or hear of the gap (docs/reference/job-protocol.md#how-long-events-stay).
const assert = require('node:assert/strict');
const { test } = require('node:test');
const { opener, startProgram } = require('./bull-support');
const { eventually, scene } = require('./support');

const COUNT = 60;

/** Starts a program that listens, and stops its process. Meanwhile, jobs complete in a queue that keeps 5 events. */
async function completeBehindItsBack(t, sourceOf) {
  const { name, queue, worker } = scene(t);
  const call = (operation, args) => queue.getBackend().call(operation, args);
  await queue.waitUntilReady();
  await call('configure', { set: { eventsMax: 5 } });
  const { child, said } = startProgram(t, sourceOf(name));
  await eventually(async () => (await queue.add('probe', {}).then((job) => job.remove()), said().includes('listens')), 'the listener');
  child.kill('SIGSTOP');
  for (let index = 0; index < COUNT; index++) await queue.add('job', {});
  worker(async () => {});
  await eventually(async () => (await queue.getCompletedCount()) === COUNT, 'the jobs');
  return { call, said, goOn: () => child.kill('SIGCONT'), seen: () => said().match(/completed/g)?.length };
}

const ofBull = (name) => `new (require('bull'))('${name}').on('global:waiting', () => console.log('listens'))
  .on('global:completed', () => console.log('completed')).on('error', ({ code, missed }) => console.log('error', code, missed));`;
const ofBullMq = (library) => (name) => `new (require('${library}').QueueEvents)('${name}', { connection: {} })
  .on('waiting', () => console.log('listens')).on('completed', () => console.log('completed'));`;

for (const [library, sourceOf] of Object.entries({ bull: ofBull, bullmq: ofBullMq('bullmq'), bullmq5: ofBullMq('bullmq5') })) {
  test(`a busy listener of ${library} gets every event`, async (t) => {
    const { goOn, seen, said } = await completeBehindItsBack(t, sourceOf);
    goOn();
    await eventually(() => seen() === COUNT, 'the events');
    assert.doesNotMatch(said(), /error|Warning/);
  });
}

test('a listener of Bull gets an error and a warning for the events that are gone', async (t) => {
  const { call, goOn, said } = await completeBehindItsBack(t, ofBull);
  while ((await call('trimEvents', { keep: 0 })).cursor !== undefined);
  goOn();
  await eventually(() => /error STEADFAST_EVENTS_MISSED \d{3}/.test(said()) && /Warning: The listeners of the queue .* have missed \d{3} events/.test(said()), 'the gap');
});

test('the result of a removed job of Bull does not stay in the events', async (t) => {
  const { name, queue: reader } = scene(t);
  const queue = opener(t, name)();
  const events = async () => JSON.stringify(await reader.getBackend().call('events', { after: '0' }));
  const job = await queue.add({}, { removeOnComplete: true });
  queue.on('global:completed', () => {}).process(async () => 'private');
  await eventually(async () => (await events()).includes('private'), 'the event');
  await eventually(async () => !(await events()).includes('private'), 'its removal');
  assert.equal(await queue.getJob(job.id), null);
});
