'use strict';
// The part of a backend that takes jobs and reports on them.
//
// BullMQ first waits until there is a job, and then asks for it with a token. Here the second call does the waiting. So a worker
// that has just had a job gets the next one with the commit that adds it. A worker that has been idle for longer may be blocked or
// gone. The server only tells it that there is a job, and it asks again.
const clock = require('./clock');
const { COUNT_MAX, jobJson, keepOf, metricsMinutesOf, queueOf, rateLimitOf, text, whole, wholeIfSet, withJson, workerLimitsOf } = require('./convert');
const { asBullMq, isAway } = require('./errors');
const { Getters } = require('./getters');
const { HandOver, elapsed } = require('./hand-over');
const { seekWorker } = require('./preload');
const { Attempt, attemptWith } = require('./steps/attempt');
const { serveWorker } = require('./steps/sandbox');

const WAIT_MAX_MS = 60_000;
/** For so long after its last job, a wait of a worker takes a job without asking it. */
const BUSY_MS = 10;
/** BullMQ asks again at once after a wait that has failed. */
const ERROR_PAUSE_MS = 100;
/** What the server keeps of an error, and of the stack traces of a job. */
const KEPT = { error: 64 << 10, traces: 100, tracesLength: 256 << 10 };
/** The server cannot know when a fake clock moves. */
const FAKE_WAIT_MS = 10;
/** The server recovers at most so many stalled jobs in one call. */
const RECOVERED_MAX = 200;
/** With this token, BullMQ skips the check of the lock. */
const ANY_TOKEN = '0';
/** The tokens that a worker makes for itself. No two of its jobs have the same. */
const WORKER_TOKEN = /^[\da-f-]{36}:\d+$/;
const ignore = () => undefined;

/** The server cuts them, too, but a call has a limit. */
const cut = (value) => text(String(value).slice(0, KEPT.error));

function latest(traces) {
  const kept = traces.slice(-KEPT.traces).map(cut);
  for (let length = kept.reduce((sum, trace) => sum + trace.length, 0); length > KEPT.tracesLength; ) length -= kept.shift().length;
  return kept;
}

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

/** Keeps BullMQ from emitting `drained` for the next answer without a job. @param {any} worker */
function suppressDrained(worker) {
  worker.nextJobFromJobData = (/** @type {unknown[]} */ ...args) => {
    if (args[0]) return Object.getPrototypeOf(worker).nextJobFromJobData.apply(worker, args);
    delete worker.nextJobFromJobData;
    return undefined;
  };
}

class WorkerBackend extends Getters {
  minimumBlockTimeout = 0.001;
  #handOver = new HandOver(this);
  /** How long the next `moveToActive` waits. */
  #waitMs = 0;
  /** The `take` of the wait that is under way. */
  #waiting;
  /** The `take` of each call whose job BullMQ has not got yet. */
  #taking = new Set();
  /** Whether a job has begun since the last wait. */
  #isBusy = false;
  /** @type {object | undefined} */
  #worker;
  #lacksWorker = false;
  #checksStalls = false;
  /** The attempts that have steps. */
  attempts = new Map();

  /** `caller` has called the factory. It is the `Worker`, unless the program has wrapped the factory. */
  serve(caller) {
    this.#lacksWorker = typeof caller?.processJob !== 'function';
    if (this.#lacksWorker) return seekWorker(this);
    this.#worker = caller;
    this.#handOver.guard(caller);
    // Its constructor has not made its sandboxes yet.
    void Promise.resolve(caller).then(serveWorker);
  }

  /** For the first step of a job. A job without a token has not come from a worker. */
  openAttempt({ id, processedOn }, token, discard) {
    return token && new Attempt(this, { id: text(id), token: text(token), startedAt: processedOn }, discard);
  }

  #take(token, worker = this.options.name) {
    const { lockDuration, limiter, group, maxStalledCount, stalledInterval, skipStalledCheck } = this.options;
    // A job that was taken by hand stays active until somebody checks for stalls.
    const mayStall = !skipStalledCheck && (this.#checksStalls || WORKER_TOKEN.test(token));
    return {
      token: text(token),
      lockMs: wholeIfSet(lockDuration),
      worker: worker ? text(worker) : undefined,
      rateLimit: rateLimitOf(limiter),
      groupLimits: workerLimitsOf(group),
      stalledMax: wholeIfSet(maxStalledCount, COUNT_MAX),
      // The worker's own check comes first, because that emits its `stalled` event.
      graceMs: whole(mayStall ? 2 * stalledInterval : Infinity),
      takesDeferredErrors: true,
      reportsBegin: true,
    };
  }

  /** Awaits a call that was made at `askedAt`, and may take a job. `result` is that job as BullMQ wants it. */
  async #fetch(take, askedAt, call) {
    if (!take) return { finishedOn: (await call).at };
    this.#taking.add(take);
    try {
      const outcome = await call;
      const { jobs, limitedMs, ready } = outcome.next ?? outcome;
      const job = jobs?.[0];
      if (ready) return await this.#takeNow(take);
      if (!job) return { result: limitedMs > 0 ? [null, 0, limitedMs, 0] : [], finishedOn: outcome.at };
      const isAdmitted = await this.#handOver.admit(job.id, take.token, askedAt, this.#isBusy);
      this.#isBusy = true;
      return { result: isAdmitted ? [jobJson(job), job.id, 0, 0] : [], finishedOn: outcome.at };
    } finally {
      this.#taking.delete(take);
    }
  }

  /** A `take` that `interrupt` ends. A job that arrives after that goes back. */
  #takeUntilInterrupt(take) {
    return this.wait('take', take, ({ jobs }) => jobs.forEach(({ id }) => this.#handOver.giveBack({ id, token: take.token })));
  }

  #takeNow(take) {
    // A worker that closes must not wait for a server that is away.
    return this.#fetch(take, elapsed(), this.connection.isOpen && !this.closing ? this.call('take', take) : this.#takeUntilInterrupt(take));
  }

  async #takeNext(take, waitMs) {
    const lockWithinMs = this.#isBusy ? BUSY_MS : 0;
    [this.#waiting, this.#isBusy] = [take, false];
    // The server also waits for the end of a rate limit.
    const wait = async () => ({ ...(await this.#takeUntilInterrupt({ ...take, waitMs, lockWithinMs })), limitedMs: 0 });
    try {
      return await this.#fetch(take, elapsed(), wait());
    } catch (error) {
      if (!isAway(error)) this.report(error);
      if (this.#waiting === take) await new Promise((resolve) => clock.setTimeout(resolve, ERROR_PAUSE_MS));
      return { result: [] };
    } finally {
      if (this.#waiting === take) this.#waiting = undefined;
    }
  }

  async waitForJob(seconds) {
    this.#waitMs = clock.isFake() ? FAKE_WAIT_MS : whole(seconds * 1000, WAIT_MAX_MS) || 1;
    return null;
  }

  async moveToActive(token, name) {
    // `seekWorker` does not reach a bundle. A worker that has one job at a time needs no guard.
    if (this.#lacksWorker && this.options.concurrency > 1 && WORKER_TOKEN.test(token)) {
      this.#lacksWorker = false;
      process.emitWarning(`A wrapper of the backend factory hides the worker of ${this.name}, so jobs behind a blocking one can run twice. Call the factory with factory.apply(this, args).`);
    }
    const [take, waitMs] = [this.#take(token, name), this.#waitMs];
    this.#waitMs = 0;
    // An interrupted call would be an error to the worker's loop, which then delays `pause` or `close` by `runRetryDelay`.
    const needsSocket = waitMs === 0 && !this.connection.isOpen && !this.closing && WORKER_TOKEN.test(token);
    if (needsSocket && !(await this.connects())) {
      if (this.#worker) suppressDrained(this.#worker);
      return [];
    }
    return (await (waitMs > 0 ? this.#takeNext(take, waitMs) : this.#takeNow(take))).result;
  }

  async disconnectBlocking() {
    const token = this.#waiting?.token;
    [this.#waiting, this.#waitMs] = [undefined, 0];
    this.interrupt();
    if (token === undefined) return;
    // A job that the wait has got meanwhile arrives before this answer.
    const ended = this.call('endWait', { token }).catch(ignore);
    if (this.connection.isOpen) await ended;
  }

  async reconnectBlocking() {}

  /** For a job that no handler has seen. */
  giveBack(id, token) {
    this.#handOver.giveBack({ id, token });
  }

  dropQueued(token) {
    this.#handOver.drop(token);
  }

  giveBackQueued() {
    this.#handOver.giveBackQueued();
  }

  close(force) {
    // The connection may be gone before the answers to these calls arrive.
    for (const { token } of this.closing ? [] : this.#taking) {
      if (WORKER_TOKEN.test(token)) this.call('endWait', { token, givesBack: true }).catch(ignore);
    }
    if (!this.closing) this.#handOver.close();
    return super.close(force);
  }

  /** A call that ends a lock. `more` is a name and JSON. */
  #report(operation, command, id, token, fields, ...more) {
    Object.assign(fields, { id: text(id), token: token === ANY_TOKEN ? undefined : text(token ?? '') });
    const send = () => this.call(operation, more.length > 0 ? withJson(fields, ...more) : fields).catch(asBullMq(command, { id }));
    return attemptWith(this, fields)?.end().then(send) ?? send();
  }

  #end(keep, token, fetchNext) {
    const next = fetchNext && !this.closing ? this.#take(token) : undefined;
    return { keep: keepOf(keep), metricsMinutes: metricsMinutesOf(this.options.metrics), next };
  }

  moveToCompleted(job, value, remove, token, fetchNext) {
    const fields = this.#end(remove ?? this.options.removeOnComplete, token, fetchNext);
    return this.#fetch(fields.next, elapsed(), this.#report('complete', 'moveToFinished', job.id, token, fields, 'result', JSON.stringify(value)).catch(asFinal));
  }

  moveToFailed(job, failedReason, remove, token, fetchNext, update) {
    const fields = { ...this.#end(remove ?? this.options.removeOnFail, token, fetchNext), noRetry: true, ...kindOfError(job) };
    return this.#fetch(fields.next, elapsed(), this.#fail('moveToFinished', job.id, token, fields, { ...update, failedReason }));
  }

  async #fail(command, id, token, fields, { failedReason, stacktrace = '[]', tm } = {}) {
    const stored = tm && (await this.job(id))?.options;
    const options = stored ? { ...stored, telemetry: { ...stored.telemetry, metadata: tm } } : undefined;
    const stackTraces = latest(JSON.parse(stacktrace) ?? []);
    return this.#report('fail', command, id, token, { ...fields, error: cut(failedReason ?? ''), stackTraces, options });
  }

  async moveToDelayed(id, from, delay, token = ANY_TOKEN, { skipAttempt, fieldsToUpdate, fetchNext } = {}) {
    if (skipAttempt) return void (await this.#report('postpone', 'moveToDelayed', id, token, { delayMs: whole(delay) }));
    const fields = { retryInMs: whole(delay) || 1, next: this.#end(undefined, token, fetchNext).next };
    return (await this.#fetch(fields.next, elapsed(), this.#fail('moveToDelayed', id, token, fields, fieldsToUpdate))).result ?? [];
  }

  async retryJob(id, lifo, token = ANY_TOKEN, { fieldsToUpdate } = {}) {
    await this.#fail('retryJob', id, token, { retryInMs: 0 }, fieldsToUpdate);
  }

  async moveToWaitingChildren(id, token, { child } = {}) {
    const fields = { child: child && { queue: queueOf(child.queue), id: text(child.id) } };
    const attempt = attemptWith(this, { id: text(id), token });
    const waits = (await this.#report('awaitChildren', 'moveToWaitingChildren', id, token, fields)).count > 0;
    if (!waits) attempt?.resume();
    return waits;
  }

  async moveJobFromActiveToWait(id, token = ANY_TOKEN) {
    return (await this.#report('release', 'moveJobFromActiveToWait', id, token, {})).limitedMs;
  }

  async extendLocks(ids, tokens, duration) {
    const locks = ids.map((id, index) => ({ id: text(id), token: text(tokens[index] ?? '') }));
    return (await this.call('extend', { locks, lockMs: whole(duration) })).ids;
  }

  async extendLock(id, token, duration) {
    return 1 - (await this.extendLocks([id], [token], duration)).length;
  }

  async moveStalledJobsToWait() {
    this.#checksStalls = true;
    const { ids } = await this.call('recoverStalled', { stalledMax: wholeIfSet(this.options.maxStalledCount, COUNT_MAX) });
    return ids.length < RECOVERED_MAX ? ids : [...ids, ...(await this.moveStalledJobsToWait())];
  }
}

module.exports = { WorkerBackend };
