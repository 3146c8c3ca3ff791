// Writes the streams of a run from one attempt of a step.
//
// The step is the producer. When a later attempt first writes, the server tells readers to drop
// what the earlier ones have written, and refuses those from then on.

import { PayloadError, ServerError } from '../errors.js';
import type { Connection } from '../transport/connection.js';
import { encodeWhole } from '../wire/payloads.js';
import { waitUntil } from './wait.js';

const BATCH = { messages: 5000, bytes: 256 << 10 };
/** The least time between two appends, because a stream takes a limited number of them. */
const LINGER = 50;
/** The most that a run's unsent values may take. A stream holds 50 MiB by default. */
const BACKLOG_MAX = 128 << 20;
/** About what a value takes in memory besides its bytes. */
const VALUE_OVERHEAD = 128;
const STEP_NAME_MAX = 200;
/** A retry would do the step's work again, and meet the same refusal. */
const FINAL_REFUSALS = ['UNIMPLEMENTED', 'INVALID_ARGUMENT'];

/** The backlog of each run that has one, by the run's id. All its steps and streams share it. */
const backlogs = new Map<string, number>();

export interface Producer {
  workflowId: string;
  runId: string;
  stepNumber: number;
  stepName: string;
  attempt: number;
  startedAt: number;
}

export class Streams {
  readonly #writers = new Map<string, Writer>();
  readonly #abandoned = new AbortController();

  constructor(
    private readonly connection: Connection,
    private readonly producer: Producer,
  ) {}

  get names(): string[] {
    return [...this.#writers.keys()];
  }

  /** Tells the readers of these streams of the attempt, although it has written nothing there. */
  async replaceUnwritten(names: Iterable<string>): Promise<void> {
    const { workflowId, runId } = this.producer;
    const producer = { ...identify(this.producer), sequence: 0 };
    const options = { retryFor: Infinity, signal: this.#abandoned.signal };
    for (const name of names) {
      if (this.#writers.has(name)) continue;
      const request = { stream: { workflowId, runId, name }, producer };
      // The step's work is done, so a refusal must not make it run again.
      await this.connection.call('AppendStream', request, options).catch((cause: Error) => {
        if (!(cause instanceof ServerError) || cause.code === 'NOT_FOUND') return;
        const what = `the stream "${name}" of workflow "${workflowId}" shows a failed attempt`;
        this.connection.report(new Error(`${what}: ${cause.message}`, { cause }));
      });
    }
  }

  /** Returns when all values are on disk, and throws if one is not. */
  async flush(): Promise<void> {
    await Promise.all(Array.from(this.#writers.values(), (writer) => writer.flush()));
  }

  /** Sends nothing more. */
  abandon(): void {
    this.#abandoned.abort();
  }

  write(name: string, value: unknown): void {
    let writer = this.#writers.get(name);
    if (!writer) {
      writer = new Writer(this.connection, this.producer, name, this.#abandoned.signal);
      this.#writers.set(name, writer);
    }
    writer.write(value);
  }
}

/** It has one append under way at a time, so the values stay in order. */
class Writer {
  readonly #queue: Buffer[] = [];
  /** Its part of the run's backlog: the queue, and the append that is under way. */
  #backlog = 0;
  #sequence = 0;
  #sending?: Promise<void>;
  #failure?: Error;
  #isFlushing = false;
  #endLinger?: () => void;

  constructor(
    private readonly connection: Connection,
    private readonly producer: Producer,
    private readonly name: string,
    private readonly signal: AbortSignal,
  ) {}

  write(value: unknown): void {
    if (this.#failure) throw this.#failure;
    try {
      this.#enqueue(Buffer.from(encodeWhole(value ?? null, 'a value').json));
    } catch (error) {
      // The caller may be a library that swallows the errors of its callbacks.
      this.#failure = this.#explain(error as Error);
      throw this.#failure;
    }
    this.#sending ??= this.#send();
  }

  async flush(): Promise<void> {
    this.#isFlushing = true;
    this.#endLinger?.();
    await this.#sending;
    if (this.#failure) throw this.#failure;
  }

  #enqueue(data: Buffer): void {
    if ((backlogs.get(this.producer.runId) ?? 0) + sizeOf(data) > BACKLOG_MAX) {
      throw new Error(
        `the run's backlog of unsent values would exceed ${BACKLOG_MAX >> 20} MiB; ` +
          'the server is away, or the steps write faster than it stores',
      );
    }
    this.#queue.push(data);
    this.#changeBacklog(sizeOf(data));
  }

  #changeBacklog(bytes: number): void {
    const { runId } = this.producer;
    const total = (backlogs.get(runId) ?? 0) + bytes;
    if (total > 0) backlogs.set(runId, total);
    else backlogs.delete(runId);
    this.#backlog += bytes;
  }

  async #send(): Promise<void> {
    const { workflowId, runId } = this.producer;
    const target = {
      stream: { workflowId, runId, name: this.name },
      contentType: 'application/json',
    };
    const options = { retryFor: Infinity, awaitsNewKey: true, signal: this.signal };
    try {
      if (this.#sequence === 0) await this.connection.call('CreateStream', target, options);
      while (this.#queue.length > 0) {
        const messages = this.#takeBatch().map((data) => ({ data }));
        const producer = { ...identify(this.producer), sequence: this.#sequence++ };
        const nextAt = this.#queue.length > 0 ? 0 : Date.now() + LINGER;
        await this.connection.call('AppendStream', { ...target, messages, producer }, options);
        this.#changeBacklog(-messages.reduce((sum, { data }) => sum + sizeOf(data), 0));
        if (!this.#isFlushing) {
          await waitUntil(nextAt, new Promise<void>((resolve) => (this.#endLinger = resolve)));
        }
      }
    } catch (error) {
      this.#failure ??= this.#explain(error as Error);
      this.#queue.length = 0;
      this.#changeBacklog(-this.#backlog);
    }
    this.#sending = undefined;
  }

  #takeBatch(): Buffer[] {
    let count = 0;
    let bytes = 0;
    for (const data of this.#queue) {
      bytes += data.length;
      if (count === BATCH.messages || (count > 0 && bytes > BATCH.bytes)) break;
      count++;
    }
    return this.#queue.splice(0, count);
  }

  #explain(cause: Error): Error {
    const code = cause instanceof ServerError ? cause.code : '';
    const reason = code === 'UNIMPLEMENTED' ? 'this server has no streams' : cause.message;
    const error = new Error(`the stream "${this.name}" cannot be written: ${reason}`, { cause });
    const isOverLimit = /\(streams\.max|larger than|too large/.test(reason);
    const nonRetryable =
      cause instanceof PayloadError || FINAL_REFUSALS.includes(code) || isOverLimit;
    return Object.assign(error, { name: 'StreamError', nonRetryable });
  }
}

function sizeOf(data: Buffer): number {
  return data.length + VALUE_OVERHEAD;
}

function identify(producer: Producer): { id: string; attemptOrder: Buffer } {
  // An attempt keeps its number after a crash, so its start is part of the order.
  const attemptOrder = Buffer.alloc(12);
  attemptOrder.writeUIntBE(producer.attempt, 0, 6);
  attemptOrder.writeUIntBE(producer.startedAt, 6, 6);
  // By the run's id, the server knows which producers a reset undoes.
  const { runId, stepNumber, stepName } = producer;
  const id = `${runId}/${stepNumber}-${stepName.slice(0, STEP_NAME_MAX)}`;
  return { id, attemptOrder };
}
