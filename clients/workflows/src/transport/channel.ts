// Unary gRPC calls over one HTTP/2 connection, which it opens again when needed.

import http2, { type ClientHttp2Session } from 'node:http2';
import type { Endpoint } from './endpoints.js';
import { type Call, callUnary } from './grpc.js';
import { Multiplexer } from './multiplexer.js';
import { ServerError, UnreachableError } from '../errors.js';

const WINDOW = 4 << 20;
const CONNECT_TIMEOUT = 5000;
/**
 * A live server answers by the deadline. This much later, the answer is late. After as much silence
 * again, the connection counts as dead.
 */
const DEADLINE_MARGIN = 3000;
const HINTS: [RegExp, string][] = [
  [/ECONNREFUSED|ENOTFOUND|EAI_AGAIN|E(HOST|NET)UNREACH|ETIMEDOUT|gone silent/, 'Is it running?'],
  [
    /ALERT_(UNKNOWN_CA|.*CERTIFICATE|DECRYPT_ERROR)/,
    'It wants a valid client certificate, in tls.cert and tls.key.',
  ],
  [/SELF_SIGNED|UNABLE_TO_(GET|VERIFY)/, 'For a private CA, pass its certificate as tls.ca.'],
];

export class Channel {
  #session?: ClientHttp2Session;
  readonly #sessions = new Map<ClientHttp2Session, { calls: number; error?: Error }>();
  readonly #multiplexer = new Multiplexer();
  #next = 0;

  constructor(private readonly endpoints: readonly Endpoint[]) {}

  /** Returns the message of the answer. */
  async call(call: Call): Promise<Buffer> {
    const endpoint = this.endpoints[this.#next % this.endpoints.length] as Endpoint;
    if (!this.#session || this.#session.closed || this.#session.destroyed) {
      this.#session = this.#open(endpoint);
    }
    const session = this.#session;
    const state = this.#sessions.get(session) ?? { calls: 0 };
    // An idle connection does not keep the process alive.
    if (state.calls++ === 0) session.ref();
    const watch = setTimeout(() => this.#onLateAnswer(session), call.timeout + DEADLINE_MARGIN);
    try {
      return await (this.#multiplexer.tryCall(session, call) ?? callUnary(session, call));
    } catch (error) {
      call.signal?.throwIfAborted();
      const isRefusal = error instanceof ServerError;
      if (!isRefusal || (error.code === 'UNAVAILABLE' && this.endpoints.length > 1)) {
        this.#leave(session);
      }
      throw isRefusal ? error : unreachable(endpoint, state.error ?? (error as Error));
    } finally {
      clearTimeout(watch);
      if (--state.calls === 0 && !session.destroyed) session.unref();
    }
  }

  close(): void {
    for (const session of this.#sessions.keys()) session.destroy();
  }

  #open({ authority, tls }: Endpoint): ClientHttp2Session {
    this.#multiplexer.retire();
    const options = { ...tls, settings: { initialWindowSize: WINDOW }, maxSessionMemory: 1024 };
    const session = http2.connect(`${tls ? 'https' : 'http'}://${authority}`, options);
    const state: { calls: number; error?: Error } = { calls: 0 };
    const watch = setTimeout(
      () => session.destroy(new Error('it does not answer')),
      CONNECT_TIMEOUT,
    ).unref();
    this.#sessions.set(session, state);
    session.on('error', (error) => (state.error ??= error));
    session.once('remoteSettings', () => {
      clearTimeout(watch);
      if (!session.destroyed) session.setLocalWindowSize(WINDOW);
    });
    session.once('goaway', () => {
      if (session === this.#session) this.#multiplexer.retire();
    });
    session.once('close', () => this.#sessions.delete(session));
    return session;
  }

  /** A late answer may be behind large messages, which would all have to be sent again. */
  #onLateAnswer(session: ClientHttp2Session): void {
    this.#leave(session);
    if (session.listenerCount('timeout') > 0) return;
    session.setTimeout(DEADLINE_MARGIN, () =>
      session.destroy(new Error('the connection has gone silent')),
    );
  }

  /** Later calls go to the next address. Those under way may still end. */
  #leave(session: ClientHttp2Session): void {
    if (session !== this.#session) return;
    this.#session = undefined;
    this.#next++;
    this.#multiplexer.retire();
    session.close();
  }
}

function unreachable({ authority, tls }: Endpoint, error: Error): UnreachableError {
  const cause = (error.cause ?? error) as NodeJS.ErrnoException & { reason?: string };
  const reason = cause.reason || cause.message || cause.code;
  const how = tls ? 'with these options of' : 'without';
  const doubt = `Is that its gRPC port, and is it right to connect ${how} TLS?`;
  const hint = HINTS.find(([codes]) => codes.test(cause.code ?? cause.message))?.[1] ?? doubt;
  return new UnreachableError(`the server at ${authority} cannot be reached: ${reason}. ${hint}`, {
    cause,
  });
}
