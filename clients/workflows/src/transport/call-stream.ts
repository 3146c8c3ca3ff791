// One bidirectional gRPC stream that carries many unary calls (docs/internals/multiplexing.md).

import type { ClientHttp2Session, ClientHttp2Stream } from 'node:http2';
import { clearTimeout, setImmediate, setTimeout } from 'node:timers';
import { type Call, FrameReader, toFrame, toHeaders, toRefusal } from './grpc.js';
import {
  type Of,
  type Wire,
  bool,
  bytes,
  encoded,
  int,
  message,
  repeated,
  string,
} from '../wire/protobuf.js';

const PATH = '/steadfast.transport.v1.Multiplexer/Calls';
/** How long a stream takes new calls. */
const AGE_MAX = 5000;
/** Bytes of requests. To a proxy they are one body, which nginx limits to 1 MiB by default. */
const SENT = { fresh: 600_000, max: 900_000 };
/** The answer to this call, which has no method, shows that no proxy buffers the stream. */
const PROBE_ID = 1;

const request = message({
  id: [1, int],
  message: [2, encoded],
  method: [3, string],
  timeoutMs: [4, int],
  cancel: [5, bool],
});
const response = message({
  id: [1, int],
  message: [2, bytes],
  code: [3, int],
  errorMessage: [4, string],
  errorDetails: [5, bytes],
  methods: [6, repeated(string)],
});

interface OpenCall {
  resolve(message: Buffer): void;
  reject(error: Error): void;
  signal?: AbortSignal;
  cancel(): void;
}

export class CallStream {
  state: 'opening' | 'ready' | 'retired' = 'opening';
  readonly #stream: ClientHttp2Stream;
  readonly #reader = new FrameReader();
  readonly #calls = new Map<number, OpenCall>();
  readonly #expiry: NodeJS.Timeout;
  #methods = new Set<string>();
  #lastId = PROBE_ID;
  #unsent: Wire = '';
  #sentBytes = 0;

  constructor(
    session: ClientHttp2Session,
    private readonly authorization: string | undefined,
    private readonly onFailure: () => void,
  ) {
    const end = (): void => this.#end(new Error('the connection has closed'));
    this.#stream = session.request(toHeaders(PATH, authorization));
    this.#stream.on('data', (chunk: Buffer) => this.#receive(chunk));
    this.#stream.on('error', (error: Error) => this.#end(error));
    this.#stream.on('end', end).on('close', end);
    this.#expiry = setTimeout(() => (this.state === 'opening' ? end() : this.retire()), AGE_MAX);
    this.#expiry.unref();
    this.#send({ id: PROBE_ID });
  }

  /** False when it is time to open the next stream. */
  get isFresh(): boolean {
    return this.state === 'ready' && this.#sentBytes < SENT.fresh;
  }

  accepts(call: Call): boolean {
    return (
      this.state === 'ready' &&
      this.#sentBytes < SENT.max &&
      this.#methods.has(call.method) &&
      call.authorization === this.authorization
    );
  }

  call({ method, message, timeout, signal }: Call): Promise<Buffer> {
    return new Promise((resolve, reject) => {
      const id = ++this.#lastId;
      const cancel = (): void => this.#cancel(id);
      this.#calls.set(id, { resolve, reject, signal, cancel });
      signal?.addEventListener('abort', cancel);
      this.#send({ id, message, method, timeoutMs: timeout });
    });
  }

  /** Takes no further call. The stream stays open for the cancellation of those under way. */
  retire(): void {
    if (this.state === 'opening') this.#stream.destroy();
    this.state = 'retired';
    this.#closeIfDone();
  }

  /** The requests of one turn of the event loop are written together. */
  #send(fields: Of<typeof request>): void {
    const frame = toFrame(request.encode(fields));
    if (this.#unsent === '') setImmediate(() => this.#flush());
    this.#unsent += frame;
    this.#sentBytes += frame.length;
  }

  #flush(): void {
    if (this.#unsent !== '' && this.#stream.writable) {
      this.#stream.write(Buffer.from(this.#unsent, 'latin1'));
    }
    this.#unsent = '';
  }

  #cancel(id: number): void {
    this.#send({ id, cancel: true });
    // Until the server knows, it may give a task to a poll that nobody awaits.
    this.#flush();
    this.#take(id)?.reject(new Error('the call is aborted'));
    this.#closeIfDone();
  }

  #receive(chunk: Buffer): void {
    try {
      for (const frame of this.#reader.push(chunk)) this.#settle(response.decode(frame));
      this.#closeIfDone();
    } catch (error) {
      this.#end(error as Error);
    }
  }

  #settle(answer: Of<typeof response>): void {
    const { id = 0, code, errorMessage = '', errorDetails, methods } = answer;
    if (this.state === 'opening') {
      if (methods) this.#methods = new Set(methods);
      if (id === PROBE_ID) this.state = 'ready';
    } else if (code) {
      const refusal = toRefusal(code, errorMessage, errorDetails);
      this.#take(id)?.reject(refusal);
    } else {
      this.#take(id)?.resolve(answer.message ?? Buffer.alloc(0));
    }
  }

  #take(id: number): OpenCall | undefined {
    const call = this.#calls.get(id);
    this.#calls.delete(id);
    call?.signal?.removeEventListener('abort', call.cancel);
    return call;
  }

  #closeIfDone(): void {
    if (this.state === 'retired' && this.#calls.size === 0 && this.#stream.writable) {
      this.#stream.end();
    }
  }

  #end(error: Error): void {
    if (this.state !== 'retired' || this.#calls.size > 0) this.onFailure();
    this.state = 'retired';
    clearTimeout(this.#expiry);
    for (const id of this.#calls.keys()) this.#take(id)?.reject(error);
    this.#stream.destroy();
  }
}
