// These tests block the event loop, so they share no process with the other tests of streams.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Streams } from '../dist/worker/streams.js';
import { gate, raise, suite } from './support.js';

const MEBIBYTE = 'x'.repeat(1 << 20);

test('the steps of a run share one backlog, until their values are sent or refused', async () => {
  const open = (runId, answer) => {
    const producer = { runId, stepNumber: 1, stepName: 'answer', attempt: 1, startedAt: 0 };
    return new Streams({ call: () => answer }, producer);
  };
  const fill = (streams) => {
    for (let count = 0; count < 127; count++) streams.write(`part ${count % 2}`, MEBIBYTE);
  };
  for (const isRefused of [false, true, false]) {
    const answer = gate();
    const first = open(
      'full',
      answer.then(() => isRefused && raise(new Error('refused'))),
    );
    fill(first);
    assert.throws(() => open('full').write('log', MEBIBYTE), /backlog/);
    const other = open('other');
    other.write('log', MEBIBYTE);
    answer.open();
    await other.flush();
    await (isRefused ? assert.rejects(first.flush(), /refused/) : first.flush());
  }
});

suite(
  'the backlog of streams',
  (it) => {
    it('a full backlog fails the attempt, even if the step swallows the error', async (stage) => {
      let accepted = 0;
      const body = ({ stream, attempt }) => {
        if (attempt > 1) return stream('answer').write('short');
        try {
          // Nothing is sent during this loop.
          for (; accepted < 200; accepted++) stream('answer').write(MEBIBYTE);
        } catch {
          return 'swallowed';
        }
      };
      await stage.run((ctx) => ctx.step('answer', body, { retry: { initialDelay: 1 } }), {
        taskTimeout: '2m',
      });
      const { failure } = (await stage.markers()).find(({ state }) => state === 'failed');
      assert.match(failure.message, /backlog of unsent values would exceed 128 MiB/);
      assert.deepEqual(
        [accepted, await stage.outcomes()],
        [127, ['answer 1 failed', 'answer 2 completed']],
      );
    });
  },
  { 'streams.maxSize': 500_000 },
);
