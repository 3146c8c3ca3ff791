'use strict';
const { DBOS, DBOSClient } = require('@dbos-inc/dbos-sdk');
const { Pool } = require('pg');
const chain = require('./chain');

// A client reaches a worker only through a queue. Both poll the database, by default once a second.
const POLL_MS = 2;

// Its own pool would close the connections while the other systems have their turns.
const database = (url) => ({ systemDatabaseUrl: url, systemDatabasePool: new Pool({ connectionString: url, idleTimeoutMillis: 0 }) });

async function serve(url, step) {
  const run = (input) => chain(input, (number, name) => DBOS.runStep(() => step(number), { name }));
  const workflow = DBOS.registerWorkflow(run, { name: 'chain' });
  DBOS.setConfig({ name: 'bench', logLevel: 'error', ...database(url) });
  await DBOS.launch();
  return (id, input) => DBOS.withNextWorkflowID(id, () => workflow(input));
}

async function connect(url) {
  const client = await DBOSClient.create({ applicationName: 'bench', ...database(url) });
  let waiting = 0;
  return async (workflowID, input) => {
    waiting++;
    const handle = await client.enqueue({ queueName: 'bench', workflowName: 'chain', workflowID }, input);
    // Many callers that all poll often would leave the database no time for their workflows.
    const result = await handle.getResult({ pollingIntervalMs: waiting * POLL_MS });
    waiting--;
    return result;
  };
}

module.exports = async ({ role, address, step }) => {
  if (role === 'caller') return connect(address);
  const execute = await serve(address, step);
  if (role === 'worker') await DBOS.registerQueue('bench', { minPollingIntervalMs: POLL_MS });
  return execute;
};
