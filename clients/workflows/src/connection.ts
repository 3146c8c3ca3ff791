// Calls of the server's API, which are repeated while it is away. Each of them is safe to repeat.

import { setMaxListeners } from 'node:events';
import { hostname } from 'node:os';
import { setTimeout } from 'node:timers/promises';
import type { ConnectionOptions as TlsOptions } from 'node:tls';
import { Channel, toFrame } from './channel.js';
import { fromEnvironment, toEndpoints } from './endpoints.js';
import { ClosedError, ServerError, UnreachableError } from './errors.js';
import { type Request, type Response, type Rpc, rpcs } from './messages.js';
import { toMilliseconds } from './options.js';
import type { Message } from './protobuf.js';
import type { Duration } from './workflow.js';

export const IDENTITY = `${process.pid}@${hostname()}`;
const SERVICE = '/temporal.api.workflowservice.v1.WorkflowService/';
const TIMEOUT = 10_000;
const BYTES_PER_MS = 100;
const PAUSE = { first: 25, max: 1000 };
const TRANSIENT = new Set(['UNAVAILABLE', 'DEADLINE_EXCEEDED', 'RESOURCE_EXHAUSTED', 'ABORTED', 'CANCELLED', 'INTERNAL', 'UNKNOWN']);
/** The same error is reported once in this time. */
const REPORT_EVERY = 60_000;

export interface ConnectionOptions {
  /** The gRPC port, or several nodes. The default is STEADFAST_ADDRESS, TEMPORAL_ADDRESS or 127.0.0.1:7233. */
  address?: string | readonly string[];
  /** The default is STEADFAST_NAMESPACE, TEMPORAL_NAMESPACE or "default". */
  namespace?: string;
  /** An API key or a JWT. A function is asked before each call. The default is STEADFAST_API_KEY or TEMPORAL_API_KEY. */
  apiKey?: string | (() => string | Promise<string>);
  /** By default, TLS is on for an address with https://, and with an API key for another machine. */
  tls?: boolean | TlsOptions;
  /** How long a caller tries to reach the server. The default is 10 seconds. A worker that has started tries for ever. */
  patience?: Duration;
  /** Gets the errors that no caller gets. The default prints them. */
  onError?: (error: Error) => void;
}
export const CONNECTION_OPTIONS = ['address', 'namespace', 'apiKey', 'tls', 'patience', 'onError'];

export interface CallOptions {
  timeout?: number;
  patience?: number;
  signal?: AbortSignal;
  /** There may be thousands of such calls. They have their own connection, so that a proxy's limit of streams delays no commit. */
  awaitsResult?: boolean;
}

export class Connection {
  readonly #sender: { namespace: string; identity: string };
  readonly #apiKey: ConnectionOptions['apiKey'];
  readonly #patience: number;
  readonly #onError: (error: Error) => void;
  readonly #channels: { calls: Channel; results: Channel };
  readonly #closing = new AbortController();
  readonly #reported = new Set<string>();

  constructor(options: ConnectionOptions) {
    const namespace = options.namespace?.trim() || fromEnvironment('STEADFAST_NAMESPACE', 'TEMPORAL_NAMESPACE') || 'default';
    const address = options.address || fromEnvironment('STEADFAST_ADDRESS', 'TEMPORAL_ADDRESS') || '127.0.0.1';
    this.#sender = { namespace, identity: IDENTITY };
    this.#apiKey = options.apiKey ?? fromEnvironment('STEADFAST_API_KEY', 'TEMPORAL_API_KEY');
    this.#patience = toMilliseconds(options.patience ?? 10_000, 'patience');
    this.#onError = options.onError ?? print;
    const endpoints = toEndpoints(address, options.tls, Boolean(this.#apiKey));
    this.#channels = { calls: new Channel(endpoints), results: new Channel(endpoints) };
    setMaxListeners(0, this.#closing.signal);
  }

  async call<Name extends Rpc>(name: Name, fields: Request<Name>, options: CallOptions = {}): Promise<Response<Name>> {
    const { request, response } = rpcs[name] as { request: Message<unknown>; response: Message<unknown> };
    const frame = toFrame(request.encode(Object.assign({}, this.#sender, fields)));
    const { timeout = TIMEOUT + Math.floor(frame.length / BYTES_PER_MS), patience = this.#patience, signal } = options;
    const channel = options.awaitsResult ? this.#channels.results : this.#channels.calls;
    let failingSince: number | undefined;
    for (let pause = PAUSE.first; ; pause = Math.min(pause * 2, PAUSE.max)) {
      const headers = toHeaders(name, timeout, typeof this.#apiKey === 'function' ? await this.#apiKey() : this.#apiKey);
      try {
        this.#closing.signal.throwIfAborted();
        signal?.throwIfAborted();
        return response.decode(await channel.call(headers, frame, timeout, signal)) as Response<Name>;
      } catch (error) {
        this.#closing.signal.throwIfAborted();
        failingSince ??= Date.now();
        if (!isTransient(error) || Date.now() - failingSince >= patience) throw error;
        if (patience === Infinity && pause === PAUSE.max) this.report(error);
      }
      await this.pause(pause * (0.5 + Math.random() / 2), signal);
    }
  }

  /** Ends early if the connection closes or the signal is aborted. */
  async pause(ms: number, signal: AbortSignal = this.#closing.signal): Promise<void> {
    await setTimeout(ms, undefined, { signal }).catch(() => {});
  }

  report(error: Error): void {
    if (this.#reported.has(error.message)) return;
    this.#reported.add(error.message);
    void setTimeout(REPORT_EVERY, error.message, { ref: false }).then((message) => this.#reported.delete(message));
    try {
      this.#onError(error);
    } catch {
      print(error);
    }
  }

  close(): void {
    this.#closing.abort(new ClosedError());
    this.#channels.calls.close();
    this.#channels.results.close();
  }
}

function toHeaders(name: Rpc, timeout: number, apiKey?: string): Record<string, string> {
  const headers = { ':method': 'POST', ':path': SERVICE + name, 'content-type': 'application/grpc', te: 'trailers', 'grpc-timeout': `${timeout}m` };
  const key = apiKey?.trim();
  if (key && !/^[ -~]+$/.test(key)) throw new TypeError('the API key has characters that no key has');
  return key ? Object.assign(headers, { authorization: `Bearer ${key.replace(/^bearer\s+/i, '')}` }) : headers;
}

function isTransient(error: unknown): error is Error {
  return error instanceof UnreachableError || (error instanceof ServerError && TRANSIENT.has(error.code) && !/larger than|too large/.test(error.message));
}

function print(error: Error): void {
  const isOfCode = error.cause instanceof TypeError || error.cause instanceof ReferenceError;
  console.error(`steadfast-workflows: ${error.message}`, ...(isOfCode ? [error.cause] : []));
}
