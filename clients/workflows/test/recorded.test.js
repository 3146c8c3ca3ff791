// Histories that earlier versions have written must replay for ever. recorded/record.js says how to add one.

import assert from 'node:assert/strict';
import { readFileSync, readdirSync } from 'node:fs';
import http2 from 'node:http2';
import { buffer } from 'node:stream/consumers';
import { describe, it } from 'node:test';
import { historyFromJSON } from '@temporalio/common/lib/proto-utils';
import proto from '@temporalio/proto';
import { scenes } from './recorded/scenes.js';
import { listen } from './server.js';
import { Stage, gate } from './stage.js';

const messages = proto.temporal.api.workflowservice.v1;
const FOLDER = new URL('recorded/', import.meta.url);
const NAMES = readdirSync(FOLDER)
  .filter((file) => file.endsWith('.json'))
  .map((file) => file.replace('.json', ''));

const read = (name) =>
  historyFromJSON(JSON.parse(readFileSync(new URL(`${name}.json`, FOLDER), 'utf8'))).events;

function respond(stream, message = Buffer.alloc(0)) {
  const header = Buffer.alloc(5);
  header.writeUInt32BE(message.length, 1);
  stream.respond({ ':status': 200, 'content-type': 'application/grpc' }, { waitForTrailers: true });
  stream
    .on('wantTrailers', () => stream.sendTrailers({ 'grpc-status': '0' }))
    .end(Buffer.concat([header, message]));
}

/** Gives a worker one task that follows these events, in place of a server. Returns its answer, and the steps that it has run. */
async function replay(name, recorded) {
  const ownEvents = [
    { workflowTaskScheduledEventAttributes: { taskQueue: { name } } },
    { workflowTaskStartedEventAttributes: {} },
  ];
  const events = [
    ...recorded,
    ...ownEvents.map((event, index) => ({ ...event, eventId: recorded.length + index + 1 })),
  ];
  const task = {
    taskToken: Buffer.from('token'),
    workflowExecution: { workflowId: name, runId: 'run' },
    startedEventId: events.length,
    history: { events },
  };
  const tasks = [messages.PollWorkflowTaskQueueResponse.encode(task).finish()];
  const answer = gate();
  const server = http2.createServer().on('stream', async (stream, headers) => {
    const rpc = headers[':path'].split('/').at(-1);
    const request = await buffer(
      stream.on('error', () => {}).iterator({ destroyOnReturn: false }),
    ).catch(() => undefined);
    if (!request) return;
    if (rpc.startsWith('Respond'))
      answer.open(messages[`${rpc}Request`].decode(request.subarray(5)));
    respond(stream, rpc === 'PollWorkflowTaskQueue' ? tasks.pop() : undefined);
  });
  const stage = new Stage({ address: await listen(server) });
  await stage.serve((ctx, ...args) => scenes[name].code(stage, ctx, ...args), { concurrency: 1 });
  await answer;
  await stage.end();
  server.close();
  return { ...(await answer), ran: stage.ran };
}

/** How a command or an event ends a run. */
function ending(close) {
  const [key, { result, failure }] = Object.entries(close).find(([name]) =>
    name.endsWith('Attributes'),
  );
  return [
    /complete|fail|cancel/i.exec(key)[0].toLowerCase(),
    result && Buffer.from(result.payloads[0].data).toString(),
    failure?.message,
  ];
}

describe('recorded histories', () => {
  it('each scene has one', () => assert.deepEqual(NAMES.toSorted(), Object.keys(scenes).sort()));

  for (const name of NAMES) {
    it(`${name} replays to the same end, and no step runs`, async () => {
      const events = read(name);
      const close = events.pop();
      const { failure, commands, ran } = await replay(name, events);
      assert.equal(failure?.message, undefined);
      // A later version may have more warnings.
      const others = commands.filter((it) => !it.recordMarkerCommandAttributes?.details.warning);
      assert.deepEqual([others.map(ending), ran], [[ending(close)], []]);
    });
  }

  it('they have every state of a marker', () => {
    const markers = NAMES.flatMap(read).flatMap(
      (event) => event.markerRecordedEventAttributes ?? [],
    );
    const states = new Set(
      markers
        .filter(({ details }) => details.step)
        .map(({ details }) => JSON.parse(Buffer.from(details.step.payloads[0].data)).state),
    );
    assert.deepEqual([...states].sort(), ['cancelled', 'completed', 'failed', 'running']);
  });

  const strangers = {
    'a newer version': [
      (marker) => (marker.details.step.payloads[0].data = Buffer.from('{"version":2}')),
      /marker of version 2; upgrade/,
    ],
    'another SDK': [
      (marker) => (marker.markerName = 'core_local_activity'),
      /another SDK has begun this run/,
    ],
  };
  for (const [title, [change, message]] of Object.entries(strangers)) {
    it(`a marker of ${title} fails the task`, async () => {
      const events = read('values').slice(0, -1);
      change(
        events.find((event) => event.markerRecordedEventAttributes).markerRecordedEventAttributes,
      );
      const { failure, ran } = await replay('values', events);
      assert.match(failure.message, message);
      assert.deepEqual(ran, []);
    });
  }
});
