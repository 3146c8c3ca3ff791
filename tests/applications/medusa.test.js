'use strict';
// Medusa, with its event bus and its workflow engine on BullMQ 6.
const assert = require('node:assert/strict');
const { test } = require('node:test');
const { scene } = require('../../clients/bullmq/test/support');
const { until } = require('../shared/node');
const { Application } = require('./application');
const { WORKER, countEach, runAndMove } = require('./scenario');

const CLI = 'node_modules/@medusajs/cli/cli.js';
/** Each start of a worker schedules the job `limited` anew, for so many runs. */
const LIMIT = 3;

class Medusa extends Application {
  healthPath = '/health';
  queue = { prefix: 'RedisEventBusService', name: 'events-queue' };
  copyFlags = ['--prefix', 'bull', '--prefix', 'RedisEventBusService'];
  #workers = 0;

  command(role) {
    return [CLI, 'start', '--host', '127.0.0.1', '--port', this.ports[role]];
  }

  settings(role) {
    return {
      DATABASE_URL: `postgres://postgres@127.0.0.1:${this.postgresPort}/postgres?sslmode=disable`,
      LEDGER_URL: this.ledger.url,
      MEDUSA_DISABLE_TELEMETRY: 'true',
      NODE_ENV: 'production',
      REDIS_URL: this.redisUrl,
      WORKER_MODE: role === 'main' ? 'server' : 'worker',
      WORKER_OPTIONS: JSON.stringify(WORKER),
    };
  }

  submit(kind, id) {
    return this.call('/work', { body: { kind, id } });
  }

  /** Each call finds a new worker. It must run both scheduled jobs, and go on long enough to show a run beyond the limit. */
  async checkFeatures() {
    this.#workers++;
    await until(() => this.ledger.runsOf('limited').length >= LIMIT * this.#workers, 'the runs of the limited job');
    const before = this.ledger.runsOf('endless').length;
    await until(() => this.ledger.runsOf('endless').length >= before + 3, 'further runs of the endless job');
  }
}

test('Medusa runs each event and scheduled job as often as on Redis', async (t) => {
  const app = new Medusa('medusa');
  await app.setUp(t);
  await app.run('node', [CLI, 'telemetry', '--disable'], app.settings('main'));
  await app.run('node', [CLI, 'db:migrate'], app.settings('main'));
  await runAndMove(t, app);

  // Two workers have run on Redis, and two on Steadfast. The id of a run is that of its process.
  const [limited, endless] = [app.ledger.runsOf('limited'), app.ledger.runsOf('endless')];
  t.diagnostic(`The limited job has run ${limited.length} times, and the endless one ${endless.length} times.`);
  assert.deepEqual(Object.values(countEach(limited)), [LIMIT, LIMIT, LIMIT, LIMIT]);
  assert.ok(endless.length - new Set(endless).size <= 2, `only the two kills may repeat a run: ${endless}`);
  const schedulers = await scene(t).queueOf('medusa-workflows-jobs').getJobSchedulers();
  assert.equal(schedulers.filter(({ key }) => key.includes('endless')).length, 1);
  assert.deepEqual(app.linesWith(/cannot work/), []);
});
