// The API's TestService. Unlike other calls, these have no deadline and are not safe to repeat.

import { type ClientHttp2Session, connect } from 'node:http2';
import { ServerError } from '../errors.js';
import { callUnary } from '../transport/grpc.js';
import { milliseconds } from '../wire/messages.js';
import { message } from '../wire/protobuf.js';

const SERVICE = 'temporal.api.testservice.v1.TestService';
/** Each request and each response is empty, or has one duration or timestamp. */
const timeMessage = message({ time: [1, milliseconds] });

type Method =
  'GetCurrentTime' | 'LockTimeSkipping' | 'UnlockTimeSkipping' | 'UnlockTimeSkippingWithSleep';

export class TestService {
  #session?: ClientHttp2Session;
  #calls = 0;

  constructor(private readonly address: string) {}

  async call(method: Method, time?: number): Promise<number> {
    if (!this.#session || this.#session.closed || this.#session.destroyed) {
      // The open calls get the session's error too.
      this.#session = connect(`http://${this.address}`).on('error', () => {});
    }
    this.#session.ref();
    this.#calls++;
    try {
      const message = timeMessage.encode({ time });
      const call = { service: SERVICE, method, message, timeout: Infinity, isBulk: false };
      return timeMessage.decode(await callUnary(this.#session, call)).time ?? 0;
    } catch (cause) {
      const reason = cause instanceof ServerError ? cause.message : 'it has stopped';
      throw new Error(`the test server cannot skip time: ${reason}`, { cause });
    } finally {
      this.#calls--;
      if (this.#calls === 0) this.#session.unref();
    }
  }

  close(): void {
    this.#session?.destroy();
  }
}
