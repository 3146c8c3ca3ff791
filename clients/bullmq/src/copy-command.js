#!/usr/bin/env node
'use strict';
const { parseArgs } = require('node:util');
const { connect } = require('./copy/connect');
const { move, reopen, undo } = require('./copy/move');
const { steadfast } = require('./index');

// NODE_OPTIONS may preload the module, which would refuse this command's calls.
process.env.STEADFAST_JOBS_ALLOW_REDIS = '1';

const USAGE = `Pauses the queues of BullMQ and Bull in Redis, and copies their jobs and schedulers to Steadfast.

Usage: steadfast-bullmq-copy --redis redis://HOST:6379 [--url http://HOST:7243] [OPTIONS] [QUEUE ...]

  --dry-run         Only say what it would copy, and what it cannot. Changes nothing.
  --namespace NAME  The namespace on Steadfast.
  --prefix PREFIX   The prefix of the queues (default: bull). Can be given several times.
  --finished        Also copy completed and failed jobs.
  --wait SECONDS    Wait at most so long for the jobs that old workers run (default: until they end).
  --again           Copy queues anew that an earlier run has copied to another server.
  --partial         Accept that other queues and databases of this Redis still have jobs.
  --close           Also close the queues in Redis, so that a forgotten producer gets an error from add.
  --reopen          Copy nothing, but take back --close. The queues stay paused.
  --undo            Copy nothing, but let the jobs run in Redis again. Only before the new program has started.
  --force           With --undo: do not ask Steadfast, because that server is gone.

Without a QUEUE, it copies all queues. STEADFAST_API_KEY has the key, if the server needs one.
Without --url, it uses STEADFAST_JOBS_URL or STEADFAST_URL. Without --namespace, it uses STEADFAST_JOBS_NAMESPACE,
or STEADFAST_NAMESPACE if the URL comes from STEADFAST_URL.
It exits with 1 if any work stays in Redis, also in other queues and databases, or an old program has changed a copied job there.
You can stop it and run it again at any time.`;

const GO_ON = 'Queues that it has paused in Redis must stay paused. Run the command again: it goes on where it has stopped.';

function readArguments() {
  const strings = ['redis', 'url', 'namespace', 'wait'].map((name) => [name, { type: 'string' }]);
  const flags = ['dry-run', 'finished', 'again', 'partial', 'close', 'reopen', 'undo', 'force'].map((name) => [name, { type: 'boolean' }]);
  const options = { ...Object.fromEntries([...strings, ...flags]), prefix: { type: 'string', multiple: true }, help: { type: 'boolean', short: 'h' } };
  return parseArgs({ options, allowPositionals: true });
}

function summaryOf({ counts: { jobs, finished, schedulers }, problems, staying }, dryRun, close) {
  const what = `${jobs} jobs and ${schedulers} schedulers${finished > 0 ? `, and ${finished} jobs that have ended` : ''}`;
  const stay = staying > 0 ? ` ${staying} ${staying > 1 ? 'jobs' : 'job'} ${dryRun ? 'would stay' : 'stayed'} in Redis.` : '';
  const left = problems.length > 0 ? `${stay} Mend the ${problems.length > 1 ? `${problems.length} problems` : 'problem'} above, and run the command again.` : '';
  return dryRun ? `Would copy ${what}. Nothing has changed.${left}` : `Copied ${what}. The queues in Redis stay paused${close ? ' and closed' : ''}.${left}`;
}

async function main() {
  const { values, positionals } = readArguments();
  const { url, namespace, prefix, finished, again, partial, close, 'dry-run': dryRun, wait = 'Infinity' } = values;
  if (values.help) return console.log(USAGE);
  if (!values.redis) throw new Error(`--redis is missing\n\n${USAGE}`);
  if (!(wait.trim() && Number(wait) >= 0)) throw new Error(`--wait must be a number of seconds, but is ${wait}`);
  if (values.undo && dryRun) throw new Error('--undo has no --dry-run');
  if (values.reopen && dryRun) throw new Error('--reopen has no --dry-run');
  if (close && (values.undo || values.reopen)) throw new Error('--close contradicts --undo and --reopen');
  const backend = steadfast({ url, namespace, timeoutMs: 5000 });
  const redis = await connect(values.redis.trim());
  let hasPaused = false;
  for (const signal of ['SIGINT', 'SIGTERM']) {
    process.once(signal, () => {
      console.error(`steadfast-bullmq-copy: stopped. ${hasPaused ? GO_ON : 'Nothing has changed.'}`);
      process.kill(process.pid, signal);
    });
  }
  try {
    const options = { redis, backend, prefix, finished, again, partial, close, dryRun, waitMs: wait * 1000, report: console.log, onPause: () => (hasPaused = true) };
    if (values.undo) {
      const names = await undo({ ...options, force: values.force }, positionals);
      return console.log(names.length > 0 ? `Now resume these queues in Redis, and upsert their schedulers: ${names.join(', ')}` : 'There is nothing to undo.');
    }
    if (values.reopen) {
      const names = await reopen(options, positionals);
      return console.log(names.length > 0 ? `Redis takes jobs for these queues again, but does not run them: ${names.join(', ')}` : 'No queue is closed.');
    }
    const findings = await move(options, positionals);
    for (const problem of findings.problems) console.error(problem);
    (findings.problems.length > 0 ? console.error : console.log)(summaryOf(findings, dryRun, close));
    if (findings.problems.length > 0) process.exitCode = 1;
  } catch (error) {
    const why = redis.status === 'ready' ? error.message : `the connection to Redis has broken: ${error.message}`;
    throw new Error(`${why}\n${hasPaused ? GO_ON : 'Nothing has changed.'}`, { cause: error });
  } finally {
    redis.disconnect();
  }
}

main().catch((error) => {
  console.error(`steadfast-bullmq-copy: ${error.message}`);
  process.exitCode = 1;
});
