// The samples on a test server, whose clock skips the days that they wait.

import assert from 'node:assert/strict';
import { once } from 'node:events';
import { after, before, beforeEach, describe, it } from 'node:test';
import type { Worker } from 'steadfast-workflows';
import { type TestServer, replay, startTestServer } from 'steadfast-workflows/testing';
import { approval } from './approval/workflow.js';
import { newsletter } from './batch/workflow.js';
import { journal } from './journal.js';
import { payment } from './payment/workflow.js';
import { webhook } from './retries/workflow.js';
import { bookTrip } from './saga/workflow.js';
import { workflows } from './workflows.js';

let server: TestServer;
let worker: Worker;
/** What the services have done during the present test. */
let effects: string[] = [];

describe('the samples', { timeout: 300_000 }, () => {
  before(async () => {
    server = await startTestServer();
    worker = await server.serve({ workflows });
    journal.on('entry', (text) => effects.push(text));
  });
  beforeEach(() => {
    effects = [];
  });
  after(() => server.stop());

  describe('payment', testPayment);
  describe('retries', testRetries);
  describe('approval', testApproval);
  describe('saga', testSaga);
  describe('batch', testBatch);
});

function testPayment(): void {
  it('charges a valid card, and sends a receipt', async () => {
    const outcome = await worker.run(payment, { args: [{ id: 'a1', cents: 42, card: 'valid' }] });
    assert.equal(outcome, 'paid');
    assert.deepEqual(effects, ['charged 42 cents for a1', 'sent a receipt for a1 with charge-a1']);
  });

  it('tries a declined card only once', async () => {
    const outcome = await worker.run(payment, { args: [{ id: 'a2', cents: 42, card: 'expired' }] });
    assert.equal(outcome, 'declined');
    assert.deepEqual(effects, ['declined the card for a2', 'asked for another card for a2']);
  });
}

function testRetries(): void {
  it('waits as long as the receiver asks', async () => {
    const run = await worker.start(webhook, { args: ['busy'] });
    await server.skip('30m');
    assert.deepEqual(effects, ['attempt 1: 429']);
    await server.skip('30m');
    assert.equal(await run.result(), 'delivered in attempt 2');
  });

  it('gives up after five attempts', async () => {
    const run = await worker.start(webhook, { args: ['down'] });
    await server.skip('1m');
    await assert.rejects(run.result(), /answered 503/);
    assert.equal(effects.length, 5);
  });

  it('does not retry a receiver that is gone', async () => {
    await assert.rejects(worker.run(webhook, { args: ['gone'] }), /answered 410/);
    assert.deepEqual(effects, ['attempt 1: 410']);
  });
}

function testApproval(): void {
  const expense = { employee: 'Ada', manager: 'Grace', cents: 250 };

  it('takes a decision on the last day, and its history replays', async () => {
    const run = await worker.start(approval, { args: [expense] });
    await server.skip('13 days 23h');
    await run.signal('decide', { approved: true, by: 'Grace' });
    assert.equal(await run.result(), 'approved by Grace');

    await replay(await server.history(run.workflowId), workflows);
    assert.deepEqual(effects, [
      'to Grace: please decide',
      'to Grace: one week is left',
      'paid 250 cents to Ada',
      'to Ada: approved by Grace',
    ]);
  });

  it('pays nothing after a rejection', async () => {
    const run = await worker.start(approval, { args: [expense] });
    await run.signal('decide', { approved: false, by: 'Grace' });
    assert.equal(await run.result(), 'rejected by Grace');
    assert.deepEqual(effects, ['to Grace: please decide', 'to Ada: rejected by Grace']);
  });

  it('expires after 14 days', async () => {
    const run = await worker.start(approval, { args: [expense] });
    await server.skip('14 days 1h');
    assert.equal(await run.result(), 'expired');
  });
}

function testSaga(): void {
  it('releases the bookings in reverse order after a failure', async () => {
    const outcome = worker.run(bookTrip, { args: [{ id: 'oslo', soldOut: 'car' }] });
    await assert.rejects(outcome, /the car is sold out/);
    assert.deepEqual(effects, [
      'booked the flight',
      'booked the hotel',
      'released the hotel',
      'released the flight',
    ]);
  });

  it('releases them after a cancellation, and books no more', async () => {
    const run = await worker.start(bookTrip, { args: [{ id: 'lima', slow: 'hotel' }] });
    while (!effects.includes('waiting for the hotel')) await once(journal, 'entry');
    await run.cancel();
    await assert.rejects(run.result(), { status: 'cancelled' });
    assert.deepEqual(effects, [
      'booked the flight',
      'waiting for the hotel',
      'released the flight',
    ]);
  });
}

function testBatch(): void {
  const mailing = { pages: 3, delay: '1h' };

  it('sends nothing during a pause, and the rest after it', async () => {
    const run = await worker.start(newsletter, { args: [mailing] });
    await server.skip('30m');
    await run.signal('pause');
    await server.skip('2 days');
    assert.deepEqual(await run.query('status'), { sent: 1, isPaused: true });

    await run.signal('resume');
    await server.skip('2h');
    assert.equal(await run.result(), 3);
    assert.deepEqual(effects, ['sent page 1', 'sent page 2', 'sent page 3']);
  });

  it('can be cancelled during a pause, and still tells its status', async () => {
    const run = await worker.start(newsletter, { args: [mailing] });
    await server.skip('90m');
    await run.signal('pause');
    await server.skip('1 day');
    await run.cancel();
    await assert.rejects(run.result(), { status: 'cancelled' });
    assert.deepEqual(await run.query('status'), { sent: 2, isPaused: true });
  });
}
