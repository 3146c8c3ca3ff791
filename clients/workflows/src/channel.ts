// Single gRPC calls over one HTTP/2 connection, which it opens again when needed.

import http2, { type ClientHttp2Session, type IncomingHttpHeaders, type OutgoingHttpHeaders } from 'node:http2';
import { unescape } from 'node:querystring';
import type { Endpoint } from './endpoints.js';
import { ServerError, UnreachableError } from './errors.js';
import { denial } from './messages.js';

/** A byte that says "not compressed", and the size. */
const FRAME_HEADER = 5;
const CODES = `OK CANCELLED UNKNOWN INVALID_ARGUMENT DEADLINE_EXCEEDED NOT_FOUND ALREADY_EXISTS PERMISSION_DENIED RESOURCE_EXHAUSTED
  FAILED_PRECONDITION ABORTED OUT_OF_RANGE UNIMPLEMENTED INTERNAL UNAVAILABLE DATA_LOSS UNAUTHENTICATED`.split(/\s+/);
const WINDOW = 4 << 20;
const CONNECT_TIMEOUT = 5000;
/** A live server answers by the deadline. So much later, the answer is late. After as much silence again, the connection counts as dead. */
const DEADLINE_MARGIN = 3000;
const HINTS: [RegExp, string][] = [
  [/ECONNREFUSED|ENOTFOUND|EAI_AGAIN|E(HOST|NET)UNREACH|ETIMEDOUT|gone silent/, 'Is it running?'],
  [/ALERT_(UNKNOWN_CA|.*CERTIFICATE|DECRYPT_ERROR)/, 'It wants a valid client certificate, in tls.cert and tls.key.'],
  [/SELF_SIGNED|UNABLE_TO_(GET|VERIFY)/, 'For a private CA, pass its certificate as tls.ca.'],
];

export function toFrame(message: string): Buffer {
  const frame = Buffer.from('\0'.repeat(FRAME_HEADER) + message, 'latin1');
  frame.writeUInt32BE(message.length, 1);
  return frame;
}

export class Channel {
  #session?: ClientHttp2Session;
  readonly #sessions = new Map<ClientHttp2Session, { calls: number; error?: Error }>();
  #next = 0;

  constructor(private readonly endpoints: readonly Endpoint[]) {}

  /** Returns the message of the answer. */
  async call(headers: OutgoingHttpHeaders, frame: Buffer, timeout: number, signal?: AbortSignal): Promise<Buffer> {
    const endpoint = this.endpoints[this.#next % this.endpoints.length] as Endpoint;
    if (!this.#session || this.#session.closed || this.#session.destroyed) this.#session = this.#open(endpoint);
    const session = this.#session;
    const state = this.#sessions.get(session) ?? { calls: 0 };
    // An idle connection does not keep the process alive.
    if (state.calls++ === 0) session.ref();
    // A late answer may be on its way behind large messages, which would all have to be sent again.
    const watch = setTimeout(() => {
      this.#leave(session);
      if (session.listenerCount('timeout') === 0) session.setTimeout(DEADLINE_MARGIN, () => session.destroy(new Error('the connection has gone silent')));
    }, timeout + DEADLINE_MARGIN);
    try {
      return await exchange(session, headers, frame, signal);
    } catch (error) {
      signal?.throwIfAborted();
      const isRefusal = error instanceof ServerError;
      if (!isRefusal || (error.code === 'UNAVAILABLE' && this.endpoints.length > 1)) this.#leave(session);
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
    const options = { ...tls, settings: { initialWindowSize: WINDOW }, maxSessionMemory: 1024 };
    const session = http2.connect(`${tls ? 'https' : 'http'}://${authority}`, options);
    const state: { calls: number; error?: Error } = { calls: 0 };
    const watch = setTimeout(() => session.destroy(new Error('it does not answer')), CONNECT_TIMEOUT).unref();
    this.#sessions.set(session, state);
    session.on('error', (error) => (state.error ??= error));
    session.once('remoteSettings', () => {
      clearTimeout(watch);
      if (!session.destroyed) session.setLocalWindowSize(WINDOW);
    });
    session.once('close', () => this.#sessions.delete(session));
    return session;
  }

  /** Later calls go to the next address. Those under way may still end. */
  #leave(session: ClientHttp2Session): void {
    if (session !== this.#session) return;
    this.#session = undefined;
    this.#next++;
    session.close();
  }
}

function exchange(session: ClientHttp2Session, headers: OutgoingHttpHeaders, frame: Buffer, signal?: AbortSignal): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    const stream = session.request(headers);
    const chunks: Buffer[] = [];
    const cancel = (): void => void stream.destroy(new Error('the call is aborted'));
    const takeStatus = (fields: IncomingHttpHeaders): void => {
      const error = refusalIn(fields);
      if (error) reject(error);
      else if (fields['grpc-status'] === '0') isComplete = true;
    };
    let isComplete = false;
    signal?.addEventListener('abort', cancel);
    stream.on('response', takeStatus).on('trailers', takeStatus).on('error', reject);
    stream.on('data', (chunk: Buffer) => chunks.push(chunk));
    stream.on('close', () => {
      signal?.removeEventListener('abort', cancel);
      if (isComplete) resolve(Buffer.concat(chunks).subarray(FRAME_HEADER));
      else reject(new Error('the connection has closed'));
    });
    stream.end(frame);
  });
}

function refusalIn(fields: IncomingHttpHeaders): ServerError | undefined {
  const { 'grpc-status': code, 'grpc-message': text = '', 'content-type': type, ':status': status } = fields;
  if (code !== undefined) return code === '0' ? undefined : refusal(CODES[Number(code)] ?? 'UNKNOWN', unescape(String(text)), fields['grpc-status-details-bin']);
  if (status === undefined || type?.startsWith('application/grpc')) return undefined;
  // A load balancer answers like this while it has no node.
  if (Number(status) >= 500 || Number(status) === 429) return new ServerError('UNAVAILABLE', `a proxy has answered with the HTTP status ${status}`);
  return new ServerError('UNIMPLEMENTED', `the answer has the HTTP status ${status}, and is not gRPC; the address must name the server's gRPC port`);
}

function refusal(code: string, text: string, details: string | string[] = ''): ServerError {
  const reason = code === 'PERMISSION_DENIED' && denial.decode(Buffer.from(String(details), 'base64')).details?.value?.reason;
  return new ServerError(code, reason ? `${text} ${reason}` : text);
}

function unreachable({ authority, tls }: Endpoint, error: Error): UnreachableError {
  const cause = (error.cause ?? error) as NodeJS.ErrnoException & { reason?: string };
  const doubt = `Is that its gRPC port, and is it right to connect ${tls ? 'with these options of' : 'without'} TLS?`;
  const hint = HINTS.find(([codes]) => codes.test(cause.code ?? cause.message))?.[1] ?? doubt;
  return new UnreachableError(`the server at ${authority} cannot be reached: ${cause.reason || cause.message || cause.code}. ${hint}`, { cause });
}
