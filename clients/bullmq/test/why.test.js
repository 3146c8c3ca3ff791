'use strict';
// Situations in which a job or a queue is stuck, or only seems to be. The first sentence of `why` must name the true cause, and the
// problems of the namespace must agree with it.
const assert = require('node:assert/strict');
const { randomUUID } = require('node:crypto');
const { describe, it } = require('node:test');
const { DelayedError, UnrecoverableError, Worker } = require('bullmq');
const { steadfast } = require('..');
const { eventually, next, scene, url } = require('./support');

const HOUR = 3_600_000;
const HOLDS = { lockDuration: HOUR };

const never = () => new Promise(() => {});
/** Lets the lock of its job end, as that of a dead worker does. */
const die = (job, token) => job.extendLock(token, 1).then(never);
const failWith = (message) => async (job) => Promise.reject(new Error(message ?? job.data));
const post = (path, body) => fetch(`${url}${path}`, { method: 'POST', body: JSON.stringify(body) });

// The queues of other tests would crowd the list of problems.
const namespace = `why-${randomUUID()}`;
const registered = post('/api/v1/namespaces', { namespace, workflowExecutionRetentionPeriod: '86400s' });
const get = async (path) => (await fetch(`${url}/api/v1/namespaces/${namespace}/${path}`)).json();

/** Asks until the answer passes the check. That may take the 30 seconds that a server which has just started gives its workers. */
async function answerThatPasses(ask, check) {
  let mismatch;
  const passes = async () => {
    mismatch = undefined;
    const answer = await ask();
    try {
      check(answer);
      return answer;
    } catch (error) {
      mismatch = error;
    }
  };
  return eventually(passes).catch((error) => Promise.reject(mismatch ?? error));
}

/** Waits until the first sentence about a job, or without an id about its queue, matches. `expected` is the condition and the reason. */
function says(queue, id, expected, pattern) {
  const path = `job-queues/${encodeURIComponent(queue)}${id ? `/jobs/${encodeURIComponent(id)}` : ''}/why`;
  return answerThatPasses(async () => (await get(path)).explanation ?? {}, ({ summary = '', condition, reason, nextSteps }) => {
    assert.match(summary.split(/(?<=\.) (?=[A-Z])/)[0], pattern);
    assert.equal(`${condition} ${reason}`.replace(/CONDITION_|REASON_/g, ''), expected);
    if (/LIMIT|PAUSED/.test(expected)) assert.doesNotMatch(JSON.stringify(nextSteps), /add workers/);
  });
}

/** Waits until the queue has exactly these problems: level, reason and count. */
function lists(queue, ...expected) {
  const rows = async () => ((await get('problems')).problems ?? []).filter((it) => it.jobQueue === queue);
  const short = (it) => `${it.level} ${it.reason} ${it.count}`.replace(/LEVEL_|REASON_/g, '');
  return answerThatPasses(rows, (found) => assert.deepEqual(found.map(short), expected));
}

function situation(title, play) {
  it(title, async (t) => {
    assert.ok((await registered).ok);
    const s = scene(t, steadfast({ url, namespace }));
    const add = (count, options, data) => s.queue.addBulk(Array.from({ length: count }, () => ({ name: 'send', data, opts: options })));
    await play({ ...s, add, other: `${s.name}-other`, configureGroup: (id, limits) => s.queue.getBackend().configureGroup(id, limits) });
  });
}

/** A flow of three generations. Only the grandchild is in the queue `leaves`. */
function threeLevels({ name, flows }, leaves, opts = {}, leafOpts = {}) {
  const leaf = { name: 'resize', queueName: leaves, opts: { jobId: 'leaf', ...opts, ...leafOpts } };
  const child = { name: 'page', queueName: name, opts: { jobId: 'child', ...opts }, children: [leaf] };
  return flows().add({ name: 'report', queueName: name, opts: { jobId: 'root' }, children: [child] });
}

describe('why', { concurrency: true }, () => {
  situation('all jobs fail for good, until they are retried', async ({ name, queue, add, worker }) => {
    let isBroken = true;
    await add(30);
    worker(async () => assert.ok(!isBroken, 'SMTP login refused'));
    const { nextSteps } = await says(name, '', 'FAILED JOBS_FAILED', /^30 jobs of \S+ have failed with SMTP login refused/);
    assert.equal(nextSteps[0].action.kind, 'ACTION_KIND_RETRY_FAILED_JOBS');
    await says(name, '7', 'FAILED JOB_FAILS', /failed after 1 attempt: SMTP login refused/);
    await lists(name, 'ERROR JOBS_FAILED 30');
    isBroken = false;
    await queue.retryJobs();
    await says(name, '', 'RUNNING NO_JOB_WAITS', /Nothing is wrong/);
    await lists(name);
  });

  situation('errors differ only in ids and addresses, until their jobs are removed', async ({ name, queue, add, worker }) => {
    for (const error of ['order 48213 of ada@example.com is gone', 'order 99120 of bo@example.org is gone', 'timeout']) await add(1, {}, error);
    worker(failWith());
    await says(name, '', 'FAILED JOBS_FAILED', /^2 jobs of \S+ have failed with order \S+ of \S+ is gone/);
    await lists(name, 'ERROR JOBS_FAILED 2', 'ERROR JOBS_FAILED 1');
    await queue.clean(0, 0, 'failed');
    await lists(name);
  });

  situation('many different errors are few rows', async ({ name, add, worker }) => {
    for (const word of 'abcdefgh') await add(1, {}, `${word} is wrong`);
    worker(failWith());
    await lists(name, 'ERROR JOBS_FAILED 3', ...Array(5).fill('ERROR JOBS_FAILED 1'));
  });

  situation('failed jobs are removed at once', async ({ name, add, worker }) => {
    await add(4, { removeOnFail: true });
    worker(failWith('no paper'));
    await says(name, '', 'FAILED JOBS_FAILED', /^4 jobs of \S+ have failed with no paper, and were removed at once/);
    await lists(name, 'ERROR JOBS_FAILED 4');
  });

  situation('a job failed long ago', async ({ name }) => {
    await post(`/jobs/v1/${namespace}/${name}/add`, { history: { state: 'failed', error: 'old', finishedAt: Date.now() - 48 * HOUR } });
    await says(name, '', 'RUNNING NO_JOB_WAITS', /Nothing is wrong/);
    await lists(name);
  });

  situation('an error is not worth its further attempts', async ({ name, add, worker }) => {
    await add(1, { attempts: 9 });
    worker(() => Promise.reject(new UnrecoverableError('the card is blocked')));
    await says(name, '1', 'FAILED JOB_FAILS', /after 1 attempt: the card is blocked/);
  });

  situation('a job waits for its second attempt', async ({ name, add, worker }) => {
    await add(2, { attempts: 3, backoff: HOUR });
    worker(failWith('503'));
    await says(name, '1', 'RETRYING JOB_FAILS', /attempt 1 of 3 failed with 503/);
    await says(name, '', 'RETRYING JOB_FAILS', /^2 jobs of \S+ are retried after failures with 503/);
    await lists(name);
  });

  situation('a job fails again and again', async ({ name, add, worker }) => {
    await add(1, { attempts: 100, backoff: { type: 'own' } });
    worker(failWith('ECONNREFUSED'), { settings: { backoffStrategy: (made) => (made < 6 ? 1 : HOUR) } });
    await says(name, '1', 'STUCK JOB_FAILS', /attempt 6 of 100 failed with ECONNREFUSED/);
    await says(name, '', 'STUCK JOB_FAILS', /fails again and again with ECONNREFUSED/);
    await lists(name, 'WARNING JOB_FAILS 1');
  });

  situation('a job has completed after failures', async ({ name, add, worker }) => {
    await add(1, { attempts: 9 });
    worker(async (job) => assert.equal(job.attemptsMade, 6));
    await says(name, '1', 'COMPLETED COMPLETED', /It completed/);
    await says(name, '', 'RUNNING NO_JOB_WAITS', /Nothing is wrong/);
  });

  situation('no worker was ever started', async ({ name, add }) => {
    await add(3);
    await says(name, '', 'STUCK NO_JOB_WORKER', /No worker is connected/);
    await says(name, '2', 'STUCK NO_JOB_WORKER', /No worker is connected/);
    await lists(name, 'WARNING NO_JOB_WORKER 3');
  });

  situation('the worker has another prefix', async ({ name, add, worker }) => {
    await worker(never, { prefix: 'staging' }).waitUntilReady();
    await add(1);
    await says(name, '1', 'STUCK NO_JOB_WORKER', /No worker is connected/);
  });

  situation('a delayed job has become due after its worker has closed', async ({ name, add, worker }) => {
    const closed = worker(never);
    await closed.waitUntilReady();
    await closed.close();
    await add(1, { delay: 1 });
    await says(name, '1', 'STUCK NO_JOB_WORKER', /No worker is connected/);
  });

  situation('the worker is paused', async ({ name, add, worker }) => {
    const paused = worker(never);
    await paused.waitUntilReady();
    await paused.pause();
    await add(2);
    await says(name, '', 'STUCK JOB_WORKER_GONE', /asks for no job: it is paused or blocked/);
    await says(name, '1', 'STUCK JOB_WORKER_GONE', /asks for no job/);
    await lists(name, 'WARNING JOB_WORKER_GONE 2');
  });

  situation('the worker has died with a job', async ({ name, add, worker }) => {
    await add(1);
    worker(die, { ...HOLDS, name: 'mail-2', skipStalledCheck: true, stalledInterval: 1 });
    await says(name, '1', 'STUCK JOB_WORKER_GONE', /mail-2 has not extended its lock/);
    await says(name, '', 'STUCK JOB_WORKER_GONE', /mail-2 has not extended its lock of the job send 1/);
  });

  situation('a job has stalled too often', async ({ name, add, worker }) => {
    await add(1);
    await next(worker(die, { ...HOLDS, skipStalledCheck: true, maxStalledCount: 0 }), 'active');
    worker(never, { ...HOLDS, stalledInterval: 200, maxStalledCount: 0 });
    const { evidence } = await says(name, '1', 'FAILED JOB_FAILS', /stalled more than allowable limit/);
    assert.match(JSON.stringify(evidence), /too busy to extend the lock/);
  });

  situation('a job only takes long, and others wait for its worker', async ({ name, add, worker }) => {
    await add(1);
    worker(never, { ...HOLDS, name: 'mail-1' });
    await says(name, '1', 'RUNNING JOB_RUNS', /mail-1 has had it since/);
    await says(name, '', 'RUNNING NO_JOB_WAITS', /Nothing is wrong/);
    await add(2);
    await says(name, '', 'WAITING WAITS_FOR_TURN', /^2 jobs wait for a free worker/);
    await lists(name);
  });

  situation('a job is delayed, and no worker is needed yet', async ({ name, add }) => {
    await add(1, { delay: HOUR });
    const { nextSteps } = await says(name, '1', 'WAITING NOT_STARTED_YET', /It is delayed until/);
    assert.deepEqual(nextSteps[0].action, { kind: 'ACTION_KIND_PROMOTE_JOB', job: { queue: name, id: '1' } });
    await says(name, '', 'RUNNING NO_JOB_WAITS', /Nothing is wrong/);
  });

  situation('a handler has postponed its job', async ({ name, add, worker }) => {
    await add(1);
    worker((job, token) => job.moveToDelayed(Date.now() + HOUR, token).then(() => Promise.reject(new DelayedError())));
    await says(name, '1', 'WAITING NOT_STARTED_YET', /It is delayed until/);
  });

  situation('the queue is paused', async ({ name, queue, add, worker }) => {
    await queue.pause();
    await add(2);
    worker(never);
    await says(name, '', 'PAUSED PAUSED', /The queue \S+ is paused/);
    await says(name, '1', 'PAUSED PAUSED', /The queue \S+ is paused/);
    await lists(name, 'INFO PAUSED 2');
  });

  situation('the queue is at its concurrency limit', async ({ name, queue, add, worker }) => {
    await queue.setGlobalConcurrency(1);
    await add(3);
    worker(never, { ...HOLDS, concurrency: 5 });
    await says(name, '', 'WAITING CONCURRENCY_LIMIT', /allows 1 job at a time/);
    await says(name, '3', 'WAITING CONCURRENCY_LIMIT', /allows 1 job at a time/);
    await lists(name, 'INFO CONCURRENCY_LIMIT 2');
  });

  situation('the queue is at its rate limit', async ({ name, queue, add, worker }) => {
    await queue.setGlobalRateLimit(1, HOUR);
    await add(3);
    worker(async () => {});
    await says(name, '', 'WAITING RATE_LIMIT', /has reached its rate limit/);
    await lists(name, 'INFO RATE_LIMIT 2');
  });

  situation("a worker's limiter holds jobs back", async ({ name, add, worker }) => {
    await add(3);
    worker(async () => {}, { limiter: { max: 2, duration: HOUR } });
    await says(name, '3', 'WAITING RATE_LIMIT', /has reached its rate limit/);
  });

  situation('a handler has asked for a break', async ({ name, queue, add, worker }) => {
    await add(1);
    worker(() => queue.rateLimit(HOUR).then(() => Promise.reject(Worker.RateLimitError())), { limiter: { max: 100, duration: 1000 } });
    await says(name, '1', 'WAITING RATE_LIMIT', /has reached its rate limit/);
  });

  situation('a group is at its limit while a worker is idle', async ({ name, add, worker, configureGroup }) => {
    await configureGroup('big-corp', { concurrency: 1 });
    await add(5, { group: { id: 'big-corp' } });
    worker(never, { ...HOLDS, concurrency: 5 });
    await says(name, '', 'WAITING GROUP_LIMIT', /^4 jobs of \S+ wait because the group big-corp is at its concurrency limit/);
    await says(name, '5', 'WAITING GROUP_LIMIT', /Its group big-corp is at its concurrency limit/);
    await lists(name, 'INFO GROUP_LIMIT 4');
  });

  situation("groups are at the workers' limit, and no worker is free to find that out", async ({ name, add, worker }) => {
    for (const id of ['a', 'b']) await add(2, { group: { id } });
    worker(never, { ...HOLDS, concurrency: 2, group: { concurrency: 1 } });
    await says(name, '', 'WAITING GROUP_LIMIT', /^2 jobs .* the group a is at its concurrency limit.*1 other group/);
  });

  situation('a group is at its rate limit', async ({ name, add, worker }) => {
    await add(3, { group: { id: 'a' } });
    worker(async () => {}, { group: { limit: { max: 1, duration: HOUR } } });
    await says(name, '', 'WAITING GROUP_LIMIT', /the group a has reached its rate limit/);
  });

  situation('a group is paused, so a worker would not help', async ({ name, add, configureGroup }) => {
    await configureGroup('a', { paused: true });
    await add(2, { group: { id: 'a' } });
    await says(name, '', 'PAUSED GROUP_LIMIT', /the group a is paused/);
    await says(name, '1', 'PAUSED PAUSED', /Its group a is paused/);
  });

  situation('one group is paused, and other jobs lack a free worker', async ({ name, add, worker, configureGroup }) => {
    await configureGroup('a', { paused: true });
    await add(5, { group: { id: 'a' } });
    await add(3, { group: { id: 'b' } });
    worker(never, HOLDS);
    await says(name, '', 'WAITING WAITS_FOR_TURN', /^2 jobs wait for a free worker/);
  });

  situation('a grandchild in another queue has failed, until it is removed', async (s) => {
    await threeLevels(s, s.other);
    s.worker(failWith('no space'), { queue: s.other });
    const { nextSteps } = await says(s.name, 'root', 'STUCK DEAD_FLOW', /its grandchild resize leaf in \S+-other, which failed after 1 attempt: no space/);
    assert.deepEqual(nextSteps[0].action, { kind: 'ACTION_KIND_RETRY_JOB', job: { queue: s.other, id: 'leaf' } });
    await says(s.name, '', 'STUCK DEAD_FLOW', /cannot finish: the job report root waits for its grandchild .* no space/);
    await lists(s.name, 'WARNING DEAD_FLOW 1');
    await s.queueOf(s.other).remove('leaf');
    s.worker(async () => {});
    await lists(s.name);
  });

  situation('a descendant with another tag has failed', async (s) => {
    await threeLevels(s, `{${s.other}}`);
    s.worker(failWith('no space'), { queue: `{${s.other}}` });
    await says(s.name, 'root', 'STUCK DEAD_FLOW', /grandchild resize leaf .* no space/);
  });

  situation('one of many children has failed', async ({ name, other, flows, worker }) => {
    const children = Array.from({ length: 200 }, (_, index) => ({ name: 'part', queueName: other, data: index }));
    await flows().add({ name: 'sum', queueName: name, opts: { jobId: 'root' }, children });
    worker(async (job) => assert.ok(job.data !== 190, 'bad row'), { queue: other, concurrency: 20 });
    await says(name, 'root', 'STUCK DEAD_FLOW', /its child part .* bad row/);
  });

  situation("the grandchild's queue has no worker", async (s) => {
    await threeLevels(s, s.other);
    s.worker(async () => {});
    for (const id of ['root', '']) await says(s.name, id, 'STUCK NO_JOB_WORKER', /grandchild resize leaf .*: no worker is connected to the queue \S+-other/);
    await lists(s.other, 'WARNING NO_JOB_WORKER 1');
    await lists(s.name);
  });

  situation("the grandchild's queue is paused", async (s) => {
    await s.queueOf(s.other).pause();
    await threeLevels(s, s.other);
    await says(s.name, 'root', 'PAUSED WAITS_FOR_CHILD', /the queue \S+-other is paused/);
  });

  situation('the grandchild is only delayed', async (s) => {
    await threeLevels(s, s.other, {}, { delay: HOUR });
    await says(s.name, 'root', 'WAITING WAITS_FOR_CHILD', /grandchild resize leaf .* which is delayed until/);
    await lists(s.name);
  });

  situation('a grandchild has failed its ancestors', async (s) => {
    await threeLevels(s, s.other, { failParentOnFailure: true });
    s.worker(failWith('no space'), { queue: s.other });
    s.worker(async () => {});
    await says(s.name, 'root', 'FAILED JOB_FAILS', /It failed because of its grandchild resize leaf .* no space/);
  });

  situation('a failed child is ignored', async (s) => {
    await threeLevels(s, s.other, { ignoreDependencyOnFailure: true });
    s.worker(failWith('no space'), { queue: s.other });
    s.worker(async () => {});
    await says(s.name, 'root', 'COMPLETED COMPLETED', /It completed/);
    await lists(s.name);
  });

  situation('a scheduler has stopped, because a script has taken its job', async ({ name, queue }) => {
    await queue.upsertJobScheduler('hourly', { every: HOUR });
    const { jobs } = await (await post(`/jobs/v1/${namespace}/${name}/take`, { token: 't', waitMs: 60_000 })).json();
    await post(`/jobs/v1/${namespace}/${name}/complete`, { id: jobs[0].id });
    await says(name, '', 'STUCK SCHEDULE_MISSED_RUNS', /The scheduler hourly of \S+ has stopped/);
    await lists(name, 'WARNING SCHEDULE_MISSED_RUNS 1');
    await queue.upsertJobScheduler('hourly', { every: HOUR });
    await lists(name);
  });

  situation('a scheduler has only reached its limit', async ({ name, queue, worker }) => {
    await queue.upsertJobScheduler('twice', { every: 50, limit: 2 });
    worker(async () => {});
    await eventually(async () => (await queue.getCompletedCount()) === 2);
    await says(name, '', 'RUNNING NO_JOB_WAITS', /Nothing is wrong/);
  });

  situation("a scheduler's next job waits for its time", async ({ name, queue }) => {
    const { id } = await queue.upsertJobScheduler('yearly', { pattern: '0 0 1 7 *' });
    await says(name, id, 'WAITING NOT_STARTED_YET', /the next time of the scheduler yearly/);
  });
});
