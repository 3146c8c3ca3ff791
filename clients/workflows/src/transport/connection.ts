// Calls of the server's API, which are repeated while it is away. Each of them is safe to repeat.

import { setMaxListeners } from 'node:events';
import { hostname } from 'node:os';
import { setTimeout } from 'node:timers/promises';
import type { ConnectionOptions as TlsOptions } from 'node:tls';
import { Channel } from './channel.js';
import { fromEnvironment, toEndpoints } from './endpoints.js';
import { print } from './print.js';
import { ClosedError, ServerError, UnreachableError } from '../errors.js';
import { type Request, type Response, type Rpc, rpcs } from '../wire/rpcs.js';
import { toMilliseconds } from '../options.js';
import type { Message } from '../wire/protobuf.js';
import type { Duration } from '../workflow.js';

export const IDENTITY = `${process.pid}@${hostname()}`;
const TIMEOUT = 10_000;
const BYTES_PER_MS = 100;
const PAUSE = { first: 25, max: 1000 };
const TRANSIENT = new Set([
  'UNAVAILABLE',
  'DEADLINE_EXCEEDED',
  'RESOURCE_EXHAUSTED',
  'ABORTED',
  'CANCELLED',
  'INTERNAL',
  'UNKNOWN',
]);
const DENIED = new Set(['PERMISSION_DENIED', 'UNAUTHENTICATED']);
/** The same error is reported once in this time. */
const REPORT_EVERY = 60_000;

export interface ConnectionOptions {
  /**
   * The gRPC port, or several nodes. The default is STEADFAST_ADDRESS, TEMPORAL_ADDRESS or
   * 127.0.0.1:7233.
   */
  address?: string | readonly string[] | undefined;
  /** The default is STEADFAST_NAMESPACE, TEMPORAL_NAMESPACE or "default". */
  namespace?: string | undefined;
  /**
   * An API key or a JWT. A function is asked before each call. The default is STEADFAST_API_KEY or
   * TEMPORAL_API_KEY.
   */
  apiKey?: string | (() => string | Promise<string>) | undefined;
  /**
   * By default, TLS is on for an address with https://, and with an API key for another machine.
   */
  tls?: boolean | TlsOptions | undefined;
  /**
   * How long a caller tries to reach the server. The default is 10 seconds. A worker that has
   * started tries for ever.
   */
  connectTimeout?: Duration | undefined;
  /** @deprecated Use `connectTimeout`. */
  patience?: Duration | undefined;
  /** Gets the errors that no caller gets. The default prints them. */
  onError?: ((error: Error) => void) | undefined;
}
export const CONNECTION_OPTIONS = [
  'address',
  'namespace',
  'apiKey',
  'tls',
  'connectTimeout',
  'patience',
  'onError',
];

export interface CallOptions {
  timeout?: number;
  /** How long the call is repeated while the server is away. The default is `connectTimeout`. */
  retryFor?: number;
  /** The longest pause before it is repeated. */
  pauseMax?: number;
  /** It carries work that is done, so it is also repeated until `apiKey` returns a valid key. */
  awaitsNewKey?: boolean;
  signal?: AbortSignal;
  /**
   * There may be thousands of such calls. They have their own connection, so that a proxy's limit
   * of streams delays no commit.
   */
  awaitsResult?: boolean;
}

export class Connection {
  /** For requests that name no identity of their own. */
  identity: string = IDENTITY;
  /** When a call has last found the server away. */
  unavailableAt = -Infinity;
  readonly #namespace: string;
  readonly #apiKey: ConnectionOptions['apiKey'];
  readonly #connectTimeout: number;
  readonly #onError: (error: Error) => void;
  readonly #channels: { calls: Channel; results: Channel };
  readonly #closing = new AbortController();
  readonly #reported = new Set<string>();

  constructor(options: ConnectionOptions) {
    this.#namespace =
      options.namespace?.trim() ||
      fromEnvironment('STEADFAST_NAMESPACE', 'TEMPORAL_NAMESPACE') ||
      'default';
    const address =
      options.address || fromEnvironment('STEADFAST_ADDRESS', 'TEMPORAL_ADDRESS') || '127.0.0.1';
    this.#apiKey = options.apiKey ?? fromEnvironment('STEADFAST_API_KEY', 'TEMPORAL_API_KEY');
    const timeoutName = options.connectTimeout == null ? 'patience' : 'connectTimeout';
    this.#connectTimeout = toMilliseconds(options[timeoutName] ?? 10_000, timeoutName);
    this.#onError = options.onError ?? print;
    const endpoints = toEndpoints(address, options.tls, Boolean(this.#apiKey));
    this.#channels = { calls: new Channel(endpoints), results: new Channel(endpoints) };
    setMaxListeners(0, this.#closing.signal);
  }

  async call<Name extends Rpc>(
    name: Name,
    fields: Request<Name>,
    options: CallOptions = {},
  ): Promise<Response<Name>> {
    const { service, request, response } = rpcs[name] as {
      service: string;
      request: Message<unknown>;
      response: Message<unknown>;
    };
    const sender = { namespace: this.#namespace, identity: this.identity };
    const message = request.encode(Object.assign(sender, fields));
    const {
      timeout = TIMEOUT + Math.floor(message.length / BYTES_PER_MS),
      retryFor = this.#connectTimeout,
      pauseMax = PAUSE.max,
      signal,
    } = options;
    const channel = options.awaitsResult ? this.#channels.results : this.#channels.calls;
    const isBulk = name === 'GetWorkflowExecutionHistory' && !options.awaitsResult;
    let failingSince: number | undefined;
    for (let pause = PAUSE.first; ; pause = Math.min(pause * 2, pauseMax)) {
      const apiKey = typeof this.#apiKey === 'function' ? await this.#apiKey() : this.#apiKey;
      const authorization = toAuthorization(apiKey);
      const call = { service, method: name, message, timeout, authorization, signal, isBulk };
      try {
        this.#closing.signal.throwIfAborted();
        signal?.throwIfAborted();
        return response.decode(await channel.call(call)) as Response<Name>;
      } catch (error) {
        this.#closing.signal.throwIfAborted();
        if (isUnavailable(error)) this.unavailableAt = Date.now();
        failingSince ??= Date.now();
        if (!this.#mayPass(error, options) || Date.now() - failingSince >= retryFor) throw error;
        if (retryFor === Infinity && pause === PAUSE.max) this.report(error);
      }
      await this.pause(pause * (0.5 + Math.random() / 2), signal);
    }
  }

  #mayPass(error: unknown, { awaitsNewKey }: CallOptions): error is Error {
    if (isTransient(error)) return true;
    const isDenied = error instanceof ServerError && DENIED.has(error.code);
    return isDenied && awaitsNewKey === true && typeof this.#apiKey === 'function';
  }

  /** Ends early if the connection closes or the signal is aborted. */
  async pause(ms: number, signal: AbortSignal = this.#closing.signal): Promise<void> {
    await setTimeout(ms, undefined, { signal }).catch(() => {});
  }

  report(error: Error): void {
    if (this.#reported.has(error.message)) return;
    this.#reported.add(error.message);
    void setTimeout(REPORT_EVERY, error.message, { ref: false }).then((message) =>
      this.#reported.delete(message),
    );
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

export function hasCode(error: unknown, code: string): error is ServerError {
  return error instanceof ServerError && error.code === code;
}

function toAuthorization(apiKey?: string): string | undefined {
  const key = apiKey?.trim();
  if (!key) return undefined;
  if (!/^[ -~]+$/.test(key)) throw new TypeError('the API key has characters that no key has');
  return `Bearer ${key.replace(/^bearer\s+/i, '')}`;
}

function isUnavailable(error: unknown): boolean {
  if (error instanceof ServerError) return error.code === 'UNAVAILABLE';
  return error instanceof UnreachableError;
}

function isTransient(error: unknown): error is Error {
  return (
    error instanceof UnreachableError ||
    (error instanceof ServerError &&
      TRANSIENT.has(error.code) &&
      !/larger than|too large/.test(error.message))
  );
}
