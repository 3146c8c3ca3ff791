'use strict';
// n8n in queue mode, on Bull 4.
const assert = require('node:assert/strict');
const { test } = require('node:test');
const { freePort, until } = require('../shared/node');
const { Application } = require('./application');
const { BATCH, WORKER, countEach, runAndMove } = require('./scenario');
const { query } = require('./services');

const CLI = 'node_modules/n8n/bin/n8n';
const NO_CALLS_HOME = {
  N8N_DIAGNOSTICS_ENABLED: 'false',
  N8N_DISABLED_MODULES: 'community-packages,mcp-registry',
  N8N_DYNAMIC_BANNERS_ENABLED: 'false',
  N8N_LICENSE_AUTO_RENEW_ENABLED: 'false',
  N8N_TEMPLATES_ENABLED: 'false',
  N8N_VERSION_NOTIFICATIONS_ENABLED: 'false',
};
/** After a kill, the new worker's recovery and the queue's check for stalled jobs race to end an execution. */
const STATUS = "CASE WHEN status IN ('crashed', 'error') THEN 'failed' ELSE status END";

class N8n extends Application {
  healthPath = '/healthz/readiness';
  queue = { prefix: 'bull', name: 'jobs' };
  /** n8n sets `maxStalledCount` to 0. */
  repeatsKilledWork = false;
  /** For each check, the number of new executions by their status. */
  statuses = [];
  #checked = 0;

  command(role) {
    return role === 'main' ? [CLI, 'start'] : [CLI, 'worker', '--concurrency', WORKER.concurrency];
  }

  settings(role) {
    return {
      ...NO_CALLS_HOME,
      DB_POSTGRESDB_DATABASE: 'postgres',
      DB_POSTGRESDB_HOST: '127.0.0.1',
      DB_POSTGRESDB_PORT: this.postgresPort,
      DB_TYPE: 'postgresdb',
      EXECUTIONS_MODE: 'queue',
      N8N_DISABLE_UI: 'true',
      N8N_ENCRYPTION_KEY: 'only-for-this-test',
      N8N_LISTEN_ADDRESS: '127.0.0.1',
      N8N_PORT: this.ports.main,
      N8N_RUNNERS_BROKER_PORT: this.brokerPorts[role],
      // Otherwise it starts a process for the Code node, which would outlive a killed worker.
      N8N_RUNNERS_MODE: 'external',
      N8N_RUNNERS_AUTH_TOKEN: 'only-for-this-test',
      N8N_WORKER_SERVER_ADDRESS: '127.0.0.1',
      QUEUE_BULL_REDIS_HOST: '127.0.0.1',
      QUEUE_BULL_REDIS_PORT: this.redisPort,
      QUEUE_HEALTH_CHECK_ACTIVE: 'true',
      QUEUE_HEALTH_CHECK_PORT: this.ports.worker,
      QUEUE_WORKER_LOCK_DURATION: WORKER.lockDuration,
      QUEUE_WORKER_STALLED_INTERVAL: WORKER.stalledInterval,
    };
  }

  async setUp(t) {
    await super.setUp(t);
    this.brokerPorts = { main: await freePort(), worker: await freePort() };
    await this.run('node', [CLI, 'import:workflow', '--input', 'workflow.json'], this.settings('main'));
    await this.run('node', [CLI, 'publish:workflow', '--id', 'work'], this.settings('main'));
  }

  submit(kind, id) {
    return this.call('/webhook/work', { body: { url: `${this.ledger.url}/${kind}/${id}` } });
  }

  /** Waits for the end of all executions in n8n's own table. */
  async checkFeatures() {
    const statuses = await until(() => {
      const all = query(this.postgresPort, `SELECT ${STATUS} FROM execution_entity ORDER BY id OFFSET ${this.#checked}`);
      return !all.includes('new') && !all.includes('running') && all;
    }, 'the end of all executions');
    this.#checked += statuses.length;
    this.statuses.push(countEach(statuses));
  }
}

test('n8n runs each execution as often as on Redis, and gives it the same status', async (t) => {
  const app = new N8n('n8n');
  await app.setUp(t);
  await runAndMove(t, app);

  t.diagnostic(JSON.stringify(app.statuses));
  const killed = { failed: WORKER.concurrency, success: BATCH - WORKER.concurrency };
  // The third check also counts the four batches of the move.
  assert.deepEqual(app.statuses, [{ success: BATCH }, killed, { success: 5 * BATCH }, killed]);
  assert.deepEqual(app.linesWith(/cannot work/), []);
});
