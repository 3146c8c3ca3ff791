'use strict';
// The part of a backend that takes jobs and reports on them.
//
// BullMQ first waits until there is a job, and then asks for it with a token. That would cost a second round trip and a second
// commit. So the wait takes the job at once, with a token of its own. Reports use that alias in place of BullMQ's token, until a
// job runs long enough to be worth a change of its lock.
const { randomUUID } = require('node:crypto');
const clock = require('./clock');
const { COUNT_MAX, jobJson, keepOf, limitsOf, queueOf, rateLimitOf, text, whole, wholeIfSet, withJson } = require('./convert');
const { asBullMq } = require('./errors');
const { Getters } = require('./getters');

const ALIAS_MS = 100;
const WAIT_MAX_MS = 60_000;
/** The server cannot know when a fake clock moves. */
const FAKE_WAIT_MS = 10;
/** The server recovers at most so many stalled jobs in one call. */
const RECOVERED_MAX = 200;
/** With this token, BullMQ skips the check of the lock. */
const ANY_TOKEN = '0';
/** The tokens that a worker makes for itself. Other processes can use them after `ALIAS_MS`. */
const WORKER_TOKEN = /^[\da-f-]{36}:\d+$/;
const NOTHING = { jobs: [], limitedMs: 0 };
const ignore = () => undefined;

const nextJobData = ({ jobs: [job], limitedMs } = NOTHING) => (job ? [jobJson(job), job.id, 0, 0] : limitedMs > 0 ? [null, 0, limitedMs, 0] : []);

/** For the retry policy of a workflow that waits for the job. BullMQ only passes on the stack trace, which begins with the error's name. */
function kindOfError({ stacktrace, deferredFailure }) {
  // BullMQ also calls it unrecoverable if a job has stalled too often.
  const errorType = deferredFailure ? undefined : /^\w{1,200}\b/.exec(stacktrace?.at(-1) ?? '')?.[0];
  return { errorType, isUnrecoverable: errorType === 'UnrecoverableError' };
}

/** Another attempt would do the work again, and its result would be too large again. */
function asFinal(error) {
  throw error.code === 'too-large' ? Object.assign(error, { name: 'UnrecoverableError' }) : error;
}

class WorkerBackend extends Getters {
  minimumBlockTimeout = 0.001;
  /** The token of the wait that is under way. */
  #waiting;
  /** What the last wait has got, and its token. */
  #waited;

  #take(token, worker = this.options.name) {
    const { lockDuration, limiter, group, maxStalledCount, stalledInterval, skipStalledCheck } = this.options;
    return {
      token: text(token),
      lockMs: wholeIfSet(lockDuration),
      worker: worker ? text(worker) : undefined,
      rateLimit: rateLimitOf(limiter),
      groupLimits: limitsOf(group),
      stalledMax: wholeIfSet(maxStalledCount, COUNT_MAX),
      // The worker's own check comes first, because that emits its `stalled` event.
      graceMs: whole(skipStalledCheck ? Infinity : 2 * stalledInterval),
      takesDeferredErrors: true,
    };
  }

  /** For jobs that arrive when the worker no longer waits. */
  #giveBack(token) {
    return ({ jobs }) => jobs.forEach(({ id }) => this.call('release', { id, token, untouched: true }).catch(ignore));
  }

  async waitForJob(seconds) {
    const token = (this.#waiting = randomUUID());
    const waitMs = clock.isFake() ? FAKE_WAIT_MS : whole(seconds * 1000, WAIT_MAX_MS) || 1;
    try {
      const taken = await this.wait('take', { ...this.#take(token), waitMs }, this.#giveBack(token));
      this.#waited = { taken, token };
      return taken.jobs.length > 0 ? { member: '0', score: 0 } : null;
    } finally {
      this.#waiting = undefined;
    }
  }

  async disconnectBlocking() {
    const token = this.#waiting;
    this.interrupt();
    if (token === undefined) return;
    // A job that the wait has got meanwhile arrives before this answer.
    const ended = this.call('endWait', { token }).catch(ignore);
    if (this.connection.isOpen) await ended;
  }

  async reconnectBlocking() {}

  async moveToActive(token, name) {
    const waited = this.#waited;
    this.#waited = undefined;
    if (!waited) {
      const take = this.#take(token, name);
      // A worker that closes must not wait for a server that is away.
      return nextJobData(await (this.connection.isOpen ? this.call('take', take) : this.wait('take', take, this.#giveBack(take.token))));
    }
    for (const { id } of waited.taken.jobs) {
      // The caller of `getNextJob` may hand its token to another process.
      if (WORKER_TOKEN.test(token)) this.#alias(id, token, waited.token);
      else await this.#relock(id, text(token), waited.token);
    }
    return nextJobData({ jobs: waited.taken.jobs, limitedMs: 0 });
  }

  /** If the lock is lost, the job's report says so. */
  #relock(id, token, own) {
    return this.call('extend', { locks: [{ id, token: own, newToken: token }] }).catch(ignore);
  }

  #alias(id, token, own) {
    const key = this.toKey(id);
    const relock = () => {
      this.connection.aliases.delete(key);
      this.#relock(id, token, own);
    };
    clock.clearTimeout(this.connection.aliases.get(key)?.timer);
    this.connection.aliases.set(key, { token, own, timer: clock.setTimeout(relock, ALIAS_MS).unref() });
  }

  /** The token that the server has for a job. */
  #token(id, token) {
    const alias = this.connection.aliases.get(this.toKey(id));
    return alias?.token === token ? alias?.own : text(token);
  }

  /** A call that ends a lock. `more` is a name and JSON. */
  async #report(operation, command, id, token, fields, ...more) {
    const alias = this.connection.aliases.get(this.toKey(id));
    Object.assign(fields, { id: text(id), token: token === ANY_TOKEN ? undefined : this.#token(id, token ?? '') });
    const outcome = await this.call(operation, more.length > 0 ? withJson(fields, ...more) : fields).catch(asBullMq(command, { id }));
    // A job without pending children keeps its lock.
    if (alias && outcome.count !== 0 && this.connection.aliases.get(this.toKey(id)) === alias) {
      clock.clearTimeout(alias.timer);
      this.connection.aliases.delete(this.toKey(id));
    }
    return outcome;
  }

  #end(keep, token, fetchNext) {
    const next = fetchNext && !this.closing ? this.#take(token) : undefined;
    return { keep: keepOf(keep), metricsMinutes: wholeIfSet(this.options.metrics?.maxDataPoints, COUNT_MAX), next };
  }

  async moveToCompleted(job, value, remove, token, fetchNext) {
    const fields = this.#end(remove ?? this.options.removeOnComplete, token, fetchNext);
    const { at, next } = await this.#report('complete', 'moveToFinished', job.id, token, fields, 'result', JSON.stringify(value)).catch(asFinal);
    return { result: next && nextJobData(next), finishedOn: at };
  }

  async moveToFailed(job, failedReason, remove, token, fetchNext, update) {
    const fields = { ...this.#end(remove ?? this.options.removeOnFail, token, fetchNext), noRetry: true, ...kindOfError(job) };
    const { at, next } = await this.#fail('moveToFinished', job.id, token, fields, { ...update, failedReason });
    return { result: next && nextJobData(next), finishedOn: at };
  }

  async #fail(command, id, token, fields, { failedReason, stacktrace = '[]', tm } = {}) {
    const stored = tm && (await this.job(id))?.options;
    const options = stored ? { ...stored, telemetry: { ...stored.telemetry, metadata: tm } } : undefined;
    // The server cuts them, too, but a call has a limit.
    const cut = (value) => text(String(value).slice(0, 32 << 10));
    const stackTraces = (JSON.parse(stacktrace) ?? []).slice(-30).map(cut);
    return this.#report('fail', command, id, token, { ...fields, error: cut(failedReason ?? ''), stackTraces, options });
  }

  async moveToDelayed(id, from, delay, token = ANY_TOKEN, { skipAttempt, fieldsToUpdate, fetchNext } = {}) {
    if (skipAttempt) return void (await this.#report('postpone', 'moveToDelayed', id, token, { delayMs: whole(delay) }));
    const fields = { retryInMs: whole(delay) || 1, next: this.#end(undefined, token, fetchNext).next };
    const { next } = await this.#fail('moveToDelayed', id, token, fields, fieldsToUpdate);
    return nextJobData(next);
  }

  async retryJob(id, lifo, token = ANY_TOKEN, { fieldsToUpdate } = {}) {
    await this.#fail('retryJob', id, token, { retryInMs: 0 }, fieldsToUpdate);
  }

  async moveToWaitingChildren(id, token, { child } = {}) {
    const fields = { child: child && { queue: queueOf(child.queue), id: text(child.id) } };
    return (await this.#report('awaitChildren', 'moveToWaitingChildren', id, token, fields)).count > 0;
  }

  async moveJobFromActiveToWait(id, token = ANY_TOKEN) {
    return (await this.#report('release', 'moveJobFromActiveToWait', id, token, {})).limitedMs;
  }

  async extendLocks(ids, tokens, duration) {
    const locks = ids.map((id, index) => ({ id: text(id), token: this.#token(id, tokens[index] ?? '') }));
    return (await this.call('extend', { locks, lockMs: whole(duration) })).ids;
  }

  async extendLock(id, token, duration) {
    return 1 - (await this.extendLocks([id], [token], duration)).length;
  }

  async moveStalledJobsToWait() {
    const { ids } = await this.call('recoverStalled', { stalledMax: wholeIfSet(this.options.maxStalledCount, COUNT_MAX) });
    return ids.length < RECOVERED_MAX ? ids : [...ids, ...(await this.moveStalledJobsToWait())];
  }
}

module.exports = { WorkerBackend };
