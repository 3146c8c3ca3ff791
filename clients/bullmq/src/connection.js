'use strict';
// The calls to the server (docs/reference/job-protocol.md#websocket). Each new socket gets the open calls again, and the session
// makes sure that each takes effect only once.
const { randomUUID } = require('node:crypto');
const clock = require('./clock');
const { Refusal, closed, unreachable } = require('./errors');
const { Link } = require('./link');
const { Patience } = require('./patience');

/** The server takes frames of 16 MiB, and adds a little to each call. */
const CALL_BYTES_MAX = (16 << 20) - (16 << 10);
/** A frame takes no further call beyond so many characters. */
const FRAME_LENGTH = 64 << 10;
const TICK_MS = 1000;
const REPEAT_PAUSE_MS = 1000;
/** The server keeps a session for an hour. A later repeat could add a job twice. */
const REPEAT_MAX_MS = 30 * 60_000;
/** An outage is printed when it has lasted so long, because programs swallow errors. A restart of the server is shorter. */
const WARNING_TICKS = 5;
const ADDS = ['add', 'addMany'];
/** These reads compare the time with deadlines that the server has set by its own clock. */
const IN_REAL_TIME = ['describe', 'deduplication', 'groups'];

class Connection {
  /** The backends that are open. The socket closes with the last one. */
  #users = new Set();
  #session = randomUUID();
  #lastId = 0;
  /** By id, in the order in which they were made. */
  #calls = new Map();
  /** The ids of those that do not wait for a job or an event. */
  #unconfirmed = new Set();
  #outbox = [];
  #outboxLength = 0;
  #outboxNow;
  #flushAt = 1;
  #link;
  /** Promises of `ready`. */
  #waiters = new Set();
  #ticker;
  #failure;
  /** From the loss of the socket, or the first attempt that fails, until it is open. */
  #isAway = false;
  #hasBeenOpen = false;
  #awayTicks = 0;
  /** From the first report that the server takes no changes, such as on a full disk, until it takes one. */
  #isRefusing = false;
  #isSandbox;

  constructor({ url, namespace, apiKey, tls, timeoutMs, isSandbox = false }) {
    if (!/^(http|ws)s?:\/\//.test(url)) throw new Error(`Steadfast's url must begin with http:// or https://, but is ${url}`);
    this.url = `${url.replace(/\/+$/, '')}/jobs/v1/${encodeURIComponent(namespace)}/connect?session=${this.#session}`;
    this.origin = new URL(url).origin;
    // Not enumerable, so that it stays out of logs.
    Object.defineProperty(this, 'credentials', { value: { apiKey, tls } });
    this.timeoutMs = timeoutMs;
    /** For calls that no option of BullMQ applies to. */
    this.patience = new Patience({}, timeoutMs ?? 30_000);
    this.#isSandbox = isSandbox;
    this.#link = new Link(this.url, this.credentials, {
      opened: (isMove) => (isMove ? this.#moved() : this.#opened()),
      received: (text) => this.#receive(JSON.parse(text)),
      refused: (refusal) => this.#refused(refusal),
      lost: (why, wasOpen) => this.#lost(why, wasOpen),
    });
  }

  join(user) {
    this.#users.add(user);
    if (this.#isAway) this.#countAttempts(user.patience);
    if (this.#ticker) return;
    this.#ticker = clock.setInterval(() => this.#tick(), TICK_MS);
    this.#link.start();
  }

  leave(user) {
    user.patience.stop();
    if (!this.#users.delete(user) || this.#users.size > 0) return;
    this.#flush();
    clock.clearInterval(this.#ticker);
    this.#link.stop();
    [this.#ticker, this.#isAway, this.#failure] = [undefined, false, undefined];
    this.#giveUp(closed);
  }

  get isOpen() {
    return this.#link.isOpen;
  }

  /** What can be sent to another process or thread: the last key in place of a function, and no functions or handles of TLS. */
  plainCredentials() {
    const { apiKey, tls } = this.credentials;
    const isPlain = ([name, value]) => typeof value !== 'function' && name !== 'secureContext';
    return { apiKey: typeof apiKey === 'function' ? this.#link.lastKey : apiKey, tls: tls && Object.fromEntries(Object.entries(tls).filter(isPlain)) };
  }

  /** Resolves when the socket is open. */
  ready(patience = this.patience) {
    if (this.isOpen || !this.#ticker) return Promise.resolve();
    return new Promise((resolve, reject) => this.#waiters.add({ resolve, reject, patience, awayTicks: 0 }));
  }

  /** `args` is JSON. `waits` says that the call waits for a job or an event. */
  call(queue, op, args, waits = false, patience = this.patience) {
    if (!this.#ticker) return Promise.reject(closed());
    if (this.#isAway && patience.refusesOffline) return Promise.reject(this.#offline());
    if (args.length * 3 > CALL_BYTES_MAX && Buffer.byteLength(args) > CALL_BYTES_MAX) {
      const message = `the call has ${Buffer.byteLength(args)} bytes, but at most ${CALL_BYTES_MAX} are allowed`;
      return Promise.reject(new Refusal({ code: 'too-large', message }));
    }
    return new Promise((resolve, reject) => {
      const id = ++this.#lastId;
      const text = `"id":${id},"queue":${JSON.stringify(queue.toWellFormed())},"op":"${op}","args":${args}}`;
      const now = clock.isFake() && !IN_REAL_TIME.includes(op) ? Math.floor(Date.now()) : undefined;
      const call = { op, text, now, resolve, reject, patience, isSent: false, isRepeat: false, awayTicks: 0, sentAt: undefined, unavailableSince: undefined, timer: undefined, repeat: undefined };
      const { commandTimeoutMs } = patience;
      if (commandTimeoutMs) call.timer = clock.setTimeout(() => this.#end(id).reject(new Error('Command timed out')), commandTimeoutMs);
      this.#calls.set(id, call);
      if (!waits) this.#unconfirmed.add(id);
      this.#send(call);
    });
  }

  /** Says that handlers begin the jobs with these tokens. It is on its way before one of them can block the thread. */
  begin(tokens) {
    // The reports of earlier jobs must not wait for that handler either. One write for both saves a system call for each job.
    const begun = `"begun":${JSON.stringify(tokens)},`;
    if (this.#outbox.length > 0) this.#flush(begun);
    else this.#link.send(`{${begun}"calls":[]}`);
  }

  /** The open calls with this patience no longer wait for ever, or only those of them with one of these operations. */
  hurry(patience, operations) {
    for (const call of this.#calls.values()) if (call.patience === patience && (operations?.includes(call.op) ?? true)) call.patience = this.patience;
  }

  #send(call) {
    if (!this.isOpen) return;
    clock.clearTimeout(call.repeat);
    call.sentAt ??= clock.realNow();
    if (call.now !== this.#outboxNow || this.#outboxLength + call.text.length > FRAME_LENGTH) this.#flush();
    if (this.#outbox.length === 0) clock.setImmediate(() => this.#flush());
    this.#outbox.push((call.isSent ? '{"again":true,' : '{') + call.text);
    this.#outboxLength += call.text.length;
    this.#outboxNow = call.now;
    [call.isRepeat, call.isSent] = [call.isSent, true];
    if (this.#outbox.length >= this.#flushAt) this.#flush();
  }

  #flush(begun = '') {
    if (this.#outbox.length === 0) return;
    const confirmed = (this.#unconfirmed.values().next().value ?? this.#lastId + 1) - 1;
    const now = this.#outboxNow === undefined ? '' : `"now":${this.#outboxNow},`;
    this.#link.send(`{"confirmed":${confirmed},${now}${begun}"calls":[${this.#outbox.join(',')}]}`);
    this.#outbox = [];
    this.#outboxLength = 0;
  }

  #receive(answers) {
    // With two halves of the open calls, the server commits one while this process prepares the other.
    this.#flushAt = Math.max(16, this.#unconfirmed.size / 2);
    for (const { id, result, error } of answers) {
      const call = this.#calls.get(id);
      if (!call) continue;
      if (error?.code === 'unavailable' || (error?.code === 'quota' && call.isRepeat)) this.#repeatLater(id, call, error.message);
      // A worker asks again at once, whatever the refusal is.
      else if (error && call.op === 'take') clock.setTimeout(this.#end(id).reject, REPEAT_PAUSE_MS, new Refusal(error));
      else if (error) this.#end(id).reject(new Refusal(error));
      else this.#resolve(id, result);
    }
  }

  #resolve(id, result) {
    const call = this.#end(id);
    if (call.unavailableSince !== undefined || ADDS.includes(call.op)) this.#isRefusing = false;
    call.resolve(result);
  }

  #end(id) {
    const call = this.#calls.get(id);
    if (call.timer) clock.clearTimeout(call.timer);
    this.#calls.delete(id);
    this.#unconfirmed.delete(id);
    return call;
  }

  /** Notes that a call has got no outcome. Returns whether it goes on waiting for one. */
  #outlasts(id, call, why) {
    call.unavailableSince ??= clock.realNow();
    const isPatient = clock.realNow() - call.unavailableSince < this.#limitMs(call, this.#runsJobs());
    if (!isPatient) this.#end(id).reject(unreachable(why));
    return isPatient;
  }

  #repeatLater(id, call, why) {
    if (!this.#outlasts(id, call, why)) return;
    // The server holds a call for a while before it gives up. Calls for a job or an event are meant to wait.
    const waitedMs = clock.realNow() - (this.#unconfirmed.has(id) ? call.sentAt : call.unavailableSince);
    if (waitedMs >= WARNING_TICKS * TICK_MS) this.#reportRefusals(why);
    if (waitedMs >= call.patience.refusedLimitMs(this.#runsJobs())) return this.#end(id).reject(unreachable(why));
    call.repeat = clock.setTimeout(() => this.#calls.has(id) && this.#send(call), REPEAT_PAUSE_MS).unref();
  }

  #reportRefusals(why) {
    if (this.#isRefusing) return;
    this.#isRefusing = true;
    const message = `Steadfast at ${this.origin} cannot take calls: ${why}`;
    process.emitWarning(message, { code: 'STEADFAST_UNAVAILABLE' });
    for (const user of [...this.#users]) user.report(unreachable(message));
  }

  #refused(refusal) {
    // A call that was sent may have taken effect, so it waits for its answer. A proxy may answer anything while the server is away.
    const mayPass = ['unavailable', 'quota'].includes(refusal.code);
    const isDue = ({ isSent, patience }) => !isSent && !(mayPass && (this.#hasBeenOpen || patience.limitMs(false) === Infinity));
    this.#giveUp(() => new Refusal(refusal), isDue);
  }

  #sendAll() {
    [this.#outbox, this.#outboxLength, this.#flushAt] = [[], 0, Infinity];
    for (const call of this.#calls.values()) {
      [call.awayTicks, call.sentAt] = [0, undefined];
      this.#send(call);
    }
    this.#flush();
  }

  #opened() {
    [this.#failure, this.#isAway, this.#hasBeenOpen] = [undefined, false, true];
    for (const { patience } of this.#users) patience.stop();
    this.#sendAll();
    for (const { resolve } of this.#waiters) resolve();
    this.#waiters.clear();
    for (const user of this.#users) user.emit('ready');
  }

  #moved() {
    // Nodes without a database send their clients on before they answer `unavailable`.
    for (const id of this.#unconfirmed) if (this.#calls.get(id).isRepeat) this.#outlasts(id, this.#calls.get(id), this.#why());
    this.#sendAll();
  }

  #lost(why, wasOpen) {
    // A restart of the server is no error. The first attempt to connect that fails is one.
    const isNews = !wasOpen && this.#failure === undefined;
    if (!wasOpen) this.#failure = `Steadfast at ${this.origin} cannot be reached: ${why}`;
    if (!this.#isAway) {
      this.#isAway = true;
      this.#giveUp(() => this.#offline(), ({ op, isSent, patience }) => op && !isSent && patience.refusesOffline);
      for (const { patience } of this.#users) this.#countAttempts(patience);
    }
    if (isNews) for (const user of [...this.#users]) user.report(unreachable(this.#failure));
  }

  #countAttempts(patience) {
    const why = (hasEnded) => (hasEnded ? 'The retryStrategy has given up' : 'Reached the max retries per request limit');
    patience.count((hasEnded) =>
      this.#giveUp(
        () => unreachable(`${why(hasEnded)}: ${this.#why()}`),
        (waiting) => waiting.patience === patience && (hasEnded || waiting.op),
      ),
    );
  }

  #why() {
    return this.#failure ?? `Steadfast at ${this.origin} does not answer`;
  }

  /** It begins with the text of ioredis, which programs match on. */
  #offline() {
    return unreachable(`Stream isn't writeable and enableOfflineQueue options is false, or the retryStrategy has given up: ${this.#why()}`);
  }

  /** Whether any call may be that of a running job. */
  #runsJobs() {
    return this.#isSandbox || [...this.#users].some((user) => user.isWorker);
  }

  #limitMs({ op, isSent, patience }, runsJobs) {
    return Math.min(patience.limitMs(runsJobs), isSent && ADDS.includes(op) ? REPEAT_MAX_MS : Infinity);
  }

  /** Counts ticks and not time, because a job may keep this thread busy for long. */
  #tick() {
    this.#awayTicks = this.isOpen ? 0 : this.#awayTicks + 1;
    if (this.isOpen) return;
    if (this.#awayTicks === WARNING_TICKS) process.emitWarning(`${this.#why()}. No job is added or runs until it is back.`, { code: 'STEADFAST_UNAVAILABLE' });
    const runsJobs = this.#runsJobs();
    this.#giveUp(
      () => unreachable(this.#why()),
      (waiting) => waiting.awayTicks++ * TICK_MS >= this.#limitMs(waiting, runsJobs),
    );
  }

  #giveUp(error, isDue = () => true) {
    for (const [id, call] of this.#calls) if (isDue(call)) this.#end(id).reject(error());
    for (const waiter of this.#waiters) if (isDue(waiter) && this.#waiters.delete(waiter)) waiter.reject(error());
  }
}

module.exports = { Connection };
