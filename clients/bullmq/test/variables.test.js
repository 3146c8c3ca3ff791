'use strict';
// The variables that choose the server and the namespace (docs/reference/client-variables.md).
const assert = require('node:assert/strict');
const { execFile } = require('node:child_process');
const { test } = require('node:test');
const { promisify } = require('node:util');
const { url } = require('./support');

// The server has none of the other namespaces, and names them in its refusal.
const ASK = `queue.on('error', () => {});
  queue.getJobCounts().then(() => 'default', (error) => error.message).then((text) => process.stdout.write(text, () => process.exit()));`;
const FACTORY = `const { steadfast } = require('../src'), bullmq = require('bullmq');
  steadfast({ url: process.env.OPTION });
  bullmq.setDefaultBackendFactory(steadfast({ url: process.env.OPTION }));
  const queue = new bullmq.Queue('variables', { connection: {} });`;
const BULL = `require('../src/register'); const queue = new (require('bull'))('variables');`;

for (const [title, program, variables, used, warnings] of [
  ['empty variables count as not set', FACTORY, { STEADFAST_JOBS_URL: '', STEADFAST_JOBS_NAMESPACE: '' }, 'missing-shop', 0],
  ['Bull follows the variables through the preload', BULL, {}, 'missing-shop', 0],
  ['STEADFAST_URL is enough', FACTORY, { STEADFAST_NAMESPACE: '' }, 'default', 0],
  ['STEADFAST_JOBS_NAMESPACE comes first', FACTORY, { STEADFAST_JOBS_NAMESPACE: 'missing-billing' }, 'missing-billing', 0],
  ['with STEADFAST_JOBS_URL, jobs stay in default', FACTORY, { STEADFAST_JOBS_URL: url, STEADFAST_URL: 'wrong' }, 'default', 1],
  ['with the option url, jobs stay in default', FACTORY, { OPTION: url }, 'default', 1],
  ['STEADFAST_JOBS_NAMESPACE ends the warning', FACTORY, { OPTION: url, STEADFAST_JOBS_NAMESPACE: 'default' }, 'default', 0],
  ['a list of namespaces is not followed', FACTORY, { STEADFAST_NAMESPACE: 'a,b' }, 'default', 1],
  ['the namespace of a server is not followed', FACTORY, { STEADFAST_IN_MEMORY: 'true' }, 'default', 1],
]) {
  test(title, async () => {
    const env = { ...process.env, STEADFAST_URL: url, STEADFAST_NAMESPACE: 'missing-shop', ...variables };
    const { stdout, stderr } = await promisify(execFile)(process.execPath, ['-e', program + ASK], { cwd: __dirname, env });
    assert.ok(stdout.includes(used), stdout);
    assert.equal(stderr.split('although STEADFAST_NAMESPACE').length - 1, warnings, stderr);
  });
}
