// Decides which calls share a stream, and when one is opened (docs/internals/multiplexing.md).

import type { ClientHttp2Session } from 'node:http2';
import { CallStream } from './call-stream.js';
import type { Call } from './grpc.js';

/** A stream pays off for a client that makes this many calls in this many milliseconds. */
const BUSY = { calls: 16, within: 1000 };
/** A larger request would delay those behind it. */
const MESSAGE_MAX = 32 << 10;
/** How long all calls are plain after a stream has failed. */
const FALLBACK_TIME = 60_000;

export class Multiplexer {
  #current?: CallStream;
  /** Replaces the current stream when it is ready. */
  #next?: CallStream;
  #recent = { calls: 0, since: 0 };
  #failedAt = -Infinity;

  /** Returns undefined if the call has to be a plain one. */
  tryCall(session: ClientHttp2Session, call: Call): Promise<Buffer> | undefined {
    if (call.isBulk || call.message.length > MESSAGE_MAX) return undefined;
    if (this.#next && this.#next.state !== 'opening') {
      this.#current?.retire();
      this.#current = this.#next;
      this.#next = undefined;
    }
    if (!this.#next && !this.#current?.isFresh) this.#openIfBusy(session, call);
    return this.#current?.accepts(call) ? this.#current.call(call) : undefined;
  }

  /** Lets the session close, once the calls under way have ended. */
  retire(): void {
    this.#current?.retire();
    this.#next?.retire();
  }

  #openIfBusy(session: ClientHttp2Session, call: Call): void {
    const now = performance.now();
    if (session.connecting || now - this.#failedAt < FALLBACK_TIME) return;
    if (now - this.#recent.since > BUSY.within) this.#recent = { calls: 0, since: now };
    if (++this.#recent.calls < BUSY.calls) return;
    this.#next = new CallStream(session, call.authorization, () => {
      // The end of a whole connection says nothing about streams.
      if (!session.closed && !session.destroyed) this.#failedAt = performance.now();
    });
  }
}
