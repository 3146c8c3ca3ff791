'use strict';
// One WebSocket to the server (docs/job-protocol.md#websocket). It connects again when it breaks, and sends its open calls
// again. Its session makes sure that each takes effect only once.
const { randomUUID } = require('node:crypto');
const WebSocket = require('ws');
const clock = require('./clock');
const { Refusal, closed, unreachable } = require('./errors');

/** The server takes frames of 4 MiB, and adds a little to each call. */
const CALL_BYTES_MAX = (4 << 20) - (16 << 10);
/** A frame takes no further call beyond so many characters. */
const FRAME_LENGTH = 64 << 10;
const TICK_MS = 1000;
/** The server pings every 10 seconds. */
const SILENT_TICKS_MAX = 25;
const PAUSE_MS = { first: 25, max: 1000 };
/** The server keeps a session for an hour. A later repeat could take effect twice. */
const TIMEOUT_MAX_MS = 30 * 60_000;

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

  constructor({ url, namespace, apiKey, tls, timeoutMs }) {
    if (!/^(http|ws)s?:\/\//.test(url)) throw new Error(`Steadfast's url must begin with http:// or https://, but is ${url}`);
    this.url = `${url.replace(/\/+$/, '')}/jobs/v1/${encodeURIComponent(namespace)}/connect?session=${this.#session}`;
    this.origin = new URL(url).origin;
    // Not enumerable, so that it stays out of logs.
    Object.defineProperty(this, 'credentials', { value: { apiKey, tls } });
    this.timeoutMs = Math.min(timeoutMs, TIMEOUT_MAX_MS);
    /** The tokens that the server has in place of BullMQ's own, by the keys of their jobs (see worker.js). */
    this.aliases = new Map();
  }

  join(user) {
    this.#users.add(user);
    if (this.#ticker) return;
    this.#ticker = clock.setInterval(() => this.#tick(), TICK_MS);
    this.#connect();
  }

  leave(user) {
    if (!this.#users.delete(user) || this.#users.size > 0) return;
    this.#flush();
    clock.clearInterval(this.#ticker);
    clock.clearTimeout(this.#reconnect);
    const socket = this.#socket;
    if (this.#isOpen) {
      socket.close();
      clock.setTimeout(() => socket.terminate(), TICK_MS).unref();
    } else socket?.terminate();
    [this.#ticker, this.#socket, this.#isOpen, this.#failure] = [undefined, undefined, false, undefined];
    this.#giveUp(closed);
  }

  get isOpen() {
    return this.#isOpen;
  }

  /** Resolves when the socket is open. */
  ready() {
    if (this.#isOpen || !this.#ticker) return Promise.resolve();
    return new Promise((resolve, reject) => this.#waiters.add({ resolve, reject, awayTicks: 0 }));
  }

  /** `args` is JSON. `waits` says that the call waits for a job or an event. */
  call(queue, op, args, waits = false) {
    if (!this.#ticker) return Promise.reject(closed());
    if (args.length * 3 > CALL_BYTES_MAX && Buffer.byteLength(args) > CALL_BYTES_MAX) {
      const message = `the call has ${Buffer.byteLength(args)} bytes, but at most ${CALL_BYTES_MAX} are allowed`;
      return Promise.reject(new Refusal({ code: 'too-large', message }));
    }
    return new Promise((resolve, reject) => {
      const id = ++this.#lastId;
      const text = `"id":${id},"queue":${JSON.stringify(queue.toWellFormed())},"op":"${op}","args":${args}}`;
      const now = clock.isFake() ? Math.floor(Date.now()) : undefined;
      const call = { op, text, now, resolve, reject, isSent: false, isRepeat: false, awayTicks: 0, unavailableSince: undefined };
      this.#calls.set(id, call);
      if (!waits) this.#unconfirmed.add(id);
      this.#send(call);
    });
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
      else if (error) this.#end(id).reject(new Refusal(error));
      // Tests often await `add`, and only then listen to their worker. With Redis, the worker is never faster than that.
      else if (call.op === 'take' && answers.length > 1) clock.setImmediate(this.#end(id).resolve, result);
      else this.#end(id).resolve(result);
    }
  }

  #end(id) {
    const call = this.#calls.get(id);
    this.#calls.delete(id);
    this.#unconfirmed.delete(id);
    return call;
  }

  #repeatLater(id, call, why) {
    call.unavailableSince ??= clock.realNow();
    if (clock.realNow() - call.unavailableSince >= this.timeoutMs) return this.#end(id).reject(unreachable(why));
    const socket = this.#socket;
    clock.setTimeout(() => socket === this.#socket && this.#calls.has(id) && this.#send(call), PAUSE_MS.max).unref();
  }

  async #connect() {
    const [{ apiKey, tls }, ticker] = [this.credentials, this.#ticker];
    let socket, failure;
    try {
      const key = typeof apiKey === 'function' ? await apiKey() : apiKey;
      if (ticker !== this.#ticker) return;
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
      // A call that was sent may have taken effect, so it waits for its answer.
      if (response.statusCode < 500 && socket === this.#socket) this.#giveUp(() => new Refusal(refusal), (waiting) => !waiting.isSent);
      socket.terminate();
    });
    on('close', (_, reason) => this.#lost(failure ?? (reason.toString() || 'the connection broke')));
  }

  #opened() {
    [this.#isOpen, this.#failure, this.#pauseMs, this.#silentTicks] = [true, undefined, PAUSE_MS.first, 0];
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
    if (isNews) for (const user of [...this.#users]) user.report(unreachable(this.#failure));
  }

  /** Counts ticks and not time, because a job may keep this thread busy for long. */
  #tick() {
    if (this.#isOpen) {
      if (++this.#silentTicks > SILENT_TICKS_MAX) this.#socket.terminate();
      return;
    }
    const why = this.#failure ?? `Steadfast at ${this.origin} does not answer`;
    this.#giveUp(
      () => unreachable(why),
      (waiting) => waiting.awayTicks++ * TICK_MS >= this.timeoutMs,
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
