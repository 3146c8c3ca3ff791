'use strict';
// Vendure, with its plugin for BullMQ 5.
const assert = require('node:assert/strict');
const { test } = require('node:test');
const { until } = require('../shared/node');
const { Application } = require('./application');
const { BATCH, WORKER, runAndMove } = require('./scenario');

const LOG_IN = 'mutation { login(username: "admin", password: "only-for-this-test") { __typename } }';

class Vendure extends Application {
  healthPath = '/health';
  queue = { prefix: 'bull', name: 'vendure-job-queue' };
  /** The ids of the jobs that were added since the last check. */
  #jobIds = [];

  command(role) {
    return ['index.js', role];
  }

  settings(role, port) {
    return {
      LEDGER_URL: this.ledger.url,
      PORT: port,
      POSTGRES_PORT: this.postgresPort,
      REDIS_PORT: this.redisPort,
      VENDURE_DISABLE_TELEMETRY: 'true',
      WORKER_OPTIONS: JSON.stringify(WORKER),
    };
  }

  async submit(kind, id) {
    this.#jobIds.push(await (await this.call(`/work/${kind}/${id}`)).json());
  }

  async #askAsAdmin(query) {
    const token = (await this.call('/admin-api', { body: { query: LOG_IN } })).headers.get('vendure-auth-token');
    return (await this.call('/admin-api', { body: { query }, headers: { authorization: `Bearer ${token}` } })).json();
  }

  async checkFeatures() {
    // After the move, these include the last batch that was added on Redis, under its old ids.
    const ids = this.#jobIds.splice(0).slice(-3 * BATCH);
    await until(async () => {
      const { data } = await this.#askAsAdmin(`{ jobsById(jobIds: ${JSON.stringify(ids)}) { state } }`);
      return data.jobsById.filter(({ state }) => state === 'COMPLETED').length === ids.length;
    }, 'the completion of all jobs');

    // This list comes from Vendure's own Lua script.
    const { data, errors } = await this.#askAsAdmin('{ jobs { totalItems } }');
    if (this.isMoved) assert.match(errors[0].message, /cannot work, because the queue is on Steadfast/);
    else assert.ok(data.jobs.totalItems >= ids.length);
  }
}

test('Vendure runs each job as often as on Redis, and its list of jobs fails aloud', async (t) => {
  const app = new Vendure('vendure');
  await app.setUp(t);
  await runAndMove(t, app);

  // At its start, a worker reads the hashes of the jobs to build the index for that list.
  const errors = app.linesWith(/^worker: error/);
  assert.ok(errors.length > 0);
  for (const error of errors) assert.match(error, /Failed to migrate jobs: The Redis call hmget .* cannot work/);
});
