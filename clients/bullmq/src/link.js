'use strict';
// Keeps one WebSocket to the server open (docs/reference/job-protocol.md#moving-to-another-node).
//
// If the server is silent, or asks for it, the link opens another socket, and gives up the old one only then. So a false alarm costs a
// handshake, and fails no call. It counts ticks and not time, because a job may keep this thread busy for long.

// The webpack of Next.js replaces the optional package `bufferutil` with an empty one, on which `ws` would fail.
// @ts-expect-error Only webpack defines it.
if (typeof __webpack_require__ === 'function') process.env.WS_NO_BUFFER_UTIL ??= '1';
const WebSocket = require('ws');
const clock = require('./clock');

const TICK_MS = 500;
/** After so many ticks without a byte, the link pings, looks for another node, and gives the socket up without one. */
const SILENT_TICKS = { ping: 1, move: 4, max: 50 };
/** An attempt to connect may hang on a silent node. Each open attempt delays a further one by so many ticks. */
const ATTEMPT_TICKS = 2;
const PAUSE_MS = { first: 25, max: 1000 };
const CLOSE_MS = 1000;
/** The text of a ping by which the server asks for a move. */
const MOVE = 'reconnect';

/**
 * @typedef {{ code: string, message: string }} Refusal
 * @typedef {{ apiKey?: string | (() => string | Promise<string>), tls?: import('node:tls').ConnectionOptions }} Credentials
 * @typedef {{ socket?: WebSocket, tcp?: { bytesRead: number } }} Attempt
 *
 * @typedef {object} Listener
 * @property {(isMove: boolean) => void} opened The open calls must be sent again.
 * @property {(text: string) => void} received
 * @property {(refusal: Refusal) => void} refused The server or a proxy has refused the handshake.
 * @property {(why: string, wasOpen: boolean) => void} lost The socket has closed, or an attempt has failed while none was open.
 */

class Link {
  #url;
  #credentials;
  #listener;
  /** @type {Required<Attempt> | undefined} */
  #open;
  /** @type {Required<Attempt> | undefined} It takes over when the open socket has closed. */
  #next;
  /** @type {Set<Attempt>} */
  #attempts = new Set();
  /** @type {NodeJS.Timeout | undefined} */
  #ticker;
  /** @type {NodeJS.Timeout | undefined} */
  #reconnect;
  #pauseMs = PAUSE_MS.first;
  #ticksSinceAttempt = 0;
  #bytesRead = 0;
  #silentTicks = 0;
  /** It doubles with each move until a pong arrives. Otherwise a call that takes long to send would begin again for ever. */
  #moveTicks = SILENT_TICKS.move;
  #isAskedToMove = false;
  /** @type {string | undefined} */
  #lastKey;

  /**
   * @param {string} url
   * @param {Credentials} credentials
   * @param {Listener} listener
   */
  constructor(url, credentials, listener) {
    if (WebSocket.OPEN === undefined) throw new Error("steadfast-bullmq has got the browser's version of the package ws. In Jest, use `@jest-environment node`, or map ^ws$ to require.resolve('ws').");
    this.#url = url;
    this.#credentials = credentials;
    this.#listener = listener;
  }

  get isOpen() {
    return this.#open !== undefined;
  }

  get lastKey() {
    return this.#lastKey;
  }

  start() {
    this.#ticker = clock.setInterval(() => this.#tick(), TICK_MS);
    this.#connect();
  }

  stop() {
    clock.clearInterval(this.#ticker);
    this.#endAttempts();
    this.#next?.socket.terminate();
    if (this.#open) close(this.#open.socket);
    [this.#open, this.#next] = [undefined, undefined];
  }

  /** @param {string} text */
  send(text) {
    this.#open?.socket.send(text);
  }

  get #isSilent() {
    return this.#silentTicks >= this.#moveTicks && this.#open?.tcp.bytesRead === this.#bytesRead;
  }

  #tick() {
    if (this.#open) {
      // Bytes and not messages, because a large answer takes its time.
      const { socket, tcp } = this.#open;
      this.#silentTicks = tcp.bytesRead === this.#bytesRead ? this.#silentTicks + 1 : 0;
      this.#bytesRead = tcp.bytesRead;
      if (this.#silentTicks === SILENT_TICKS.ping) socket.ping();
      if (this.#silentTicks > SILENT_TICKS.max) socket.terminate();
    }
    const isStuck = this.#open ? this.#isSilent && !this.#next : this.#attempts.size > 0;
    if (++this.#ticksSinceAttempt > ATTEMPT_TICKS * Math.max(this.#attempts.size, 1) && isStuck) this.#connect();
  }

  async #connect() {
    /** @type {Attempt} */
    const attempt = {};
    const { apiKey, tls } = this.#credentials;
    this.#attempts.add(attempt);
    this.#ticksSinceAttempt = 0;
    try {
      const key = typeof apiKey === 'function' ? await apiKey() : apiKey;
      if (!this.#attempts.has(attempt)) return;
      this.#lastKey = key;
      const headers = { 'client-name': 'steadfast-bullmq', ...(key && { authorization: `Bearer ${key}` }) };
      attempt.socket = new WebSocket(this.#url, { ...tls, headers, handshakeTimeout: 10_000, perMessageDeflate: false });
      this.#listen(/** @type {Required<Attempt>} */ (attempt));
    } catch (error) {
      this.#ended(attempt, /** @type {Error} */ (error).message);
    }
  }

  /** @param {Required<Attempt>} attempt */
  #listen(attempt) {
    const { socket } = attempt;
    /** @type {string | undefined} */
    let failure;
    // Bun's WebSocket does not show its TCP socket, so there only whole frames count.
    const frames = (attempt.tcp = { bytesRead: 0 });
    if (process.versions.bun) for (const event of ['message', 'ping', 'pong']) socket.on(event, () => frames.bytesRead++);
    else socket.on('upgrade', (/** @type {import('node:http').IncomingMessage} */ response) => (attempt.tcp = response.socket));
    socket.on('open', () => this.#connected(attempt));
    socket.on('message', (/** @type {Buffer} */ data) => attempt === this.#open && this.#listener.received(data.toString()));
    socket.on('ping', (/** @type {Buffer} */ data) => attempt === this.#open && data.toString() === MOVE && this.#askedToMove());
    socket.on('pong', () => (this.#moveTicks = SILENT_TICKS.move));
    socket.on('error', (/** @type {NodeJS.ErrnoException} */ error) => (failure ??= error.message || error.code));
    socket.on('unexpected-response', async (/** @type {unknown} */ _, /** @type {import('node:http').IncomingMessage} */ response) => {
      const refusal = await readRefusal(response);
      failure = refusal.message;
      if (Number(response.statusCode) < 500 && this.#attempts.has(attempt) && !this.#open) this.#listener.refused(refusal);
      socket.terminate();
    });
    socket.on('close', (/** @type {number} */ _, /** @type {Buffer} */ reason) => this.#ended(attempt, failure ?? (reason.toString() || 'the connection broke')));
  }

  #askedToMove() {
    this.#isAskedToMove = true;
    if (this.#attempts.size === 0 && !this.#next) this.#connect();
  }

  /** @param {Required<Attempt>} attempt */
  #connected(attempt) {
    this.#attempts.delete(attempt);
    this.#endAttempts();
    const old = this.#open;
    if (!old) {
      this.#use(attempt, false);
    } else if (this.#isSilent) {
      old.socket.terminate();
      this.#moveTicks *= 2;
      this.#use(attempt, true);
    } else if (this.#isAskedToMove && !this.#next) {
      // The server closes its side when it has carried out all calls, so that no repeat overtakes them.
      this.#next = attempt;
      close(old.socket);
    } else {
      close(attempt.socket);
    }
  }

  /**
   * @param {Required<Attempt>} attempt
   * @param {boolean} isMove
   */
  #use(attempt, isMove) {
    [this.#open, this.#next, this.#isAskedToMove] = [attempt, undefined, false];
    [this.#pauseMs, this.#silentTicks, this.#bytesRead] = [PAUSE_MS.first, 0, attempt.tcp.bytesRead];
    this.#listener.opened(isMove);
    // Its pong says that the server has read the repeated calls.
    if (this.#moveTicks > SILENT_TICKS.move) attempt.socket.ping();
  }

  /**
   * @param {Attempt} attempt
   * @param {string} why
   */
  #ended(attempt, why) {
    const wasOpen = attempt === this.#open;
    if (attempt === this.#next) this.#next = undefined;
    if (wasOpen && this.#next) return this.#use(this.#next, true);
    if (wasOpen) this.#open = undefined;
    else if (!this.#attempts.delete(attempt) || this.#open) return;
    if (wasOpen || this.#attempts.size === 0) {
      clock.clearTimeout(this.#reconnect);
      this.#reconnect = clock.setTimeout(() => this.#connect(), this.#pauseMs * (0.5 + Math.random()));
      this.#pauseMs = Math.min(this.#pauseMs * 2, PAUSE_MS.max);
    }
    this.#listener.lost(why, wasOpen);
  }

  #endAttempts() {
    clock.clearTimeout(this.#reconnect);
    for (const { socket } of this.#attempts) socket?.terminate();
    this.#attempts.clear();
  }
}

/** @param {WebSocket} socket */
function close(socket) {
  socket.close();
  clock.setTimeout(() => socket.terminate(), CLOSE_MS).unref();
}

/**
 * @param {import('node:http').IncomingMessage} response
 * @returns {Promise<Refusal>}
 */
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

module.exports = { Link };
