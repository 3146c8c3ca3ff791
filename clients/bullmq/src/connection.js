'use strict';
// One WebSocket to the server (docs/reference/job-protocol.md#websocket). It connects again when it breaks, and sends its open calls
// again. Its session makes sure that each takes effect only once.
const { randomUUID } = require('node:crypto');
const WebSocket = require('ws');
const clock = require('./clock');
const { Refusal, closed, unreachable } = require('./errors');
const { Patience } = require('./patience');

/** The server takes frames of 16 MiB, and adds a little to each call. */
const CALL_BYTES_MAX = (16 << 20) - (16 << 10);
/** A frame takes no further call beyond so many characters. */
const FRAME_LENGTH = 64 << 10;
const TICK_MS = 1000;
/** The server pings every 10 seconds. */
const SILENT_TICKS_MAX = 25;
const PAUSE_MS = { first: 25, max: 1000 };
/** The server keeps a session for an hour. A later repeat could add a job twice. */
const REPEAT_MAX_MS = 30 * 60_000;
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
  #socket;
  #isOpen = false;
  /** Promises of `ready`. */
  #waiters = new Set();
  #ticker;
  #reconnect;
  #silentTicks = 0;
  #pauseMs = PAUSE_MS.first;
  #failure;
  /** From the loss of the socket, or the first attempt that fails, until it is open. */
  #isAway = false;
  #hasBeenOpen = false;
  #isSandbox;
  #lastKey;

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
  }

  join(user) {
    this.#users.add(user);
    if (this.#isAway) this.#countAttempts(user.patience);
    if (this.#ticker) return;
    this.#ticker = clock.setInterval(() => this.#tick(), TICK_MS);
    this.#connect();
  }

  leave(user) {
    user.patience.stop();
    if (!this.#users.delete(user) || this.#users.size > 0) return;
    this.#flush();
    clock.clearInterval(this.#ticker);
    clock.clearTimeout(this.#reconnect);
    const socket = this.#socket;
    if (this.#isOpen) {
      socket.close();
      clock.setTimeout(() => socket.terminate(), TICK_MS).unref();
    } else socket?.terminate();
    [this.#ticker, this.#socket, this.#isOpen, this.#isAway, this.#failure] = [undefined, undefined, false, false, undefined];
    this.#giveUp(closed);
  }

  get isOpen() {
    return this.#isOpen;
  }

  /** What can be sent to another process or thread: the last key in place of a function, and no functions or handles of TLS. */
  plainCredentials() {
    const { apiKey, tls } = this.credentials;
    const isPlain = ([name, value]) => typeof value !== 'function' && name !== 'secureContext';
    return { apiKey: typeof apiKey === 'function' ? this.#lastKey : apiKey, tls: tls && Object.fromEntries(Object.entries(tls).filter(isPlain)) };
  }

  /** Resolves when the socket is open. */
  ready(patience = this.patience) {
    if (this.#isOpen || !this.#ticker) return Promise.resolve();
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
      const call = { op, text, now, resolve, reject, patience, isSent: false, isRepeat: false, awayTicks: 0, unavailableSince: undefined, timer: undefined };
      const { commandTimeoutMs } = patience;
      if (commandTimeoutMs) call.timer = clock.setTimeout(() => this.#end(id).reject(new Error('Command timed out')), commandTimeoutMs);
      this.#calls.set(id, call);
      if (!waits) this.#unconfirmed.add(id);
      this.#send(call);
    });
  }

  /** Says that handlers begin the jobs with these tokens. It is on its way before one of them can block the thread. */
  begin(tokens) {
    this.#flush();
    if (this.#isOpen) this.#socket.send(`{"begun":${JSON.stringify(tokens)},"calls":[]}`);
  }

  /** The open calls with this patience no longer wait for ever, or only those of them with one of these operations. */
  hurry(patience, operations) {
    for (const call of this.#calls.values()) if (call.patience === patience && (operations?.includes(call.op) ?? true)) call.patience = this.patience;
  }

  #send(call) {
    if (!this.#isOpen) return;
    if (call.now !== this.#outboxNow || this.#outboxLength + call.text.length > FRAME_LENGTH) this.#flush();
    if (this.#outbox.length === 0) clock.setImmediate(() => this.#flush());
    this.#outbox.push((call.isSent ? '{"again":true,' : '{') + call.text);
    this.#outboxLength += call.text.length;
    this.#outboxNow = call.now;
    [call.isRepeat, call.isSent] = [call.isSent, true];
    if (this.#outbox.length >= this.#flushAt) this.#flush();
  }

  #flush() {
    if (this.#outbox.length === 0) return;
    const confirmed = (this.#unconfirmed.values().next().value ?? this.#lastId + 1) - 1;
    const now = this.#outboxNow === undefined ? '' : `"now":${this.#outboxNow},`;
    if (this.#isOpen) this.#socket.send(`{"confirmed":${confirmed},${now}"calls":[${this.#outbox.join(',')}]}`);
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
      else if (error && call.op === 'take') clock.setTimeout(this.#end(id).reject, PAUSE_MS.max, new Refusal(error));
      else if (error) this.#end(id).reject(new Refusal(error));
      else this.#end(id).resolve(result);
    }
  }

  #end(id) {
    const call = this.#calls.get(id);
    if (call.timer) clock.clearTimeout(call.timer);
    this.#calls.delete(id);
    this.#unconfirmed.delete(id);
    return call;
  }

  #repeatLater(id, call, why) {
    call.unavailableSince ??= clock.realNow();
    if (clock.realNow() - call.unavailableSince >= this.#limitMs(call, this.#runsJobs())) return this.#end(id).reject(unreachable(why));
    const socket = this.#socket;
    clock.setTimeout(() => socket === this.#socket && this.#calls.has(id) && this.#send(call), PAUSE_MS.max).unref();
  }

  async #connect() {
    const [{ apiKey, tls }, ticker] = [this.credentials, this.#ticker];
    let socket, failure;
    try {
      const key = typeof apiKey === 'function' ? await apiKey() : apiKey;
      if (ticker !== this.#ticker) return;
      this.#lastKey = key;
      const headers = { 'client-name': 'steadfast-bullmq', ...(key && { authorization: `Bearer ${key}` }) };
      socket = this.#socket = new WebSocket(this.url, { ...tls, headers, handshakeTimeout: 10_000, perMessageDeflate: false });
    } catch (error) {
      if (ticker === this.#ticker) this.#lost(error.message);
      return;
    }
    const on = (event, listener) => socket.on(event, (...args) => socket === this.#socket && listener(...args));
    on('open', () => this.#opened());
    on('ping', () => (this.#silentTicks = 0));
    on('message', (data) => {
      this.#silentTicks = 0;
      this.#receive(JSON.parse(data.toString()));
    });
    on('error', (error) => (failure ??= error.message || error.code));
    on('unexpected-response', async (_, response) => {
      const refusal = await readRefusal(response);
      failure = refusal.message;
      // A call that was sent may have taken effect, so it waits for its answer. A proxy may answer anything while the server is away.
      const mayPass = ['unavailable', 'quota'].includes(refusal.code);
      const isDue = ({ isSent, patience }) => !isSent && !(mayPass && (this.#hasBeenOpen || patience.limitMs(false) === Infinity));
      if (response.statusCode < 500 && socket === this.#socket) this.#giveUp(() => new Refusal(refusal), isDue);
      socket.terminate();
    });
    on('close', (_, reason) => this.#lost(failure ?? (reason.toString() || 'the connection broke')));
  }

  #opened() {
    [this.#isOpen, this.#failure, this.#pauseMs, this.#silentTicks] = [true, undefined, PAUSE_MS.first, 0];
    [this.#isAway, this.#hasBeenOpen] = [false, true];
    for (const { patience } of this.#users) patience.stop();
    this.#outbox = [];
    this.#flushAt = Infinity;
    for (const call of this.#calls.values()) {
      call.awayTicks = 0;
      this.#send(call);
    }
    for (const { resolve } of this.#waiters) resolve();
    this.#waiters.clear();
    for (const user of this.#users) user.emit('ready');
  }

  #lost(why) {
    // A restart of the server is no error. The first attempt to connect that fails is one.
    const isNews = !this.#isOpen && this.#failure === undefined;
    if (!this.#isOpen) this.#failure = `Steadfast at ${this.origin} cannot be reached: ${why}`;
    [this.#isOpen, this.#socket] = [false, undefined];
    this.#reconnect = clock.setTimeout(() => this.#connect(), this.#pauseMs * (0.5 + Math.random()));
    this.#pauseMs = Math.min(this.#pauseMs * 2, PAUSE_MS.max);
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
    if (this.#isOpen) {
      if (++this.#silentTicks > SILENT_TICKS_MAX) this.#socket.terminate();
      return;
    }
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

async function readRefusal(response) {
  const text = await response.toArray().then((parts) => Buffer.concat(parts).toString(), String);
  try {
    const { code, message } = JSON.parse(text);
    if (typeof code === 'string') return { code, message };
  } catch {
    // A proxy has answered, or another program.
  }
  const message = `HTTP ${response.statusCode} (${text.trim().slice(0, 200)}); is this the HTTP port of a Steadfast server?`;
  return { code: 'unavailable', message };
}

module.exports = { Connection };
