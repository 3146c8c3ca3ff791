/** Appends to a chat's stream, with plain HTTP (docs/guides/streams.md). */
import { setTimeout as sleep } from 'node:timers/promises';
import { ApplicationFailure, Context } from '@temporalio/activity';
import { type ChatEvent, type Continued, streamName } from '../chat.js';
import type { Server } from '../settings.js';

/** A request is repeated so often, half a second apart, while the server restarts. Then the attempt fails. */
const REPEATS = 20;
/** Pieces of text are joined for so long. The pause grows with each append, so even ten minutes take fewer than 1,000. */
const joinMs = (appends: number): number => 30 + 2 * appends;

/**
 * Writes for one attempt of the current activity. The activity is the producer, and its attempt is the epoch. So the server
 * stores a repeated append once, marks a retry for the readers, and refuses an attempt that has been replaced.
 */
export class StreamWriter {
  private readonly url: string;
  private sequence = 0;
  private text = '';
  private sent = Promise.resolve();

  constructor({ httpAddress, namespace }: Server, part: number) {
    const chatId = Context.current().info.workflowExecution?.workflowId ?? '';
    this.url = `http://${httpAddress}/streams/${encodeURIComponent(namespace)}/workflows/${encodeURIComponent(chatId)}/${streamName(part)}`;
  }

  /** Returns when the event, and all before it, is on disk. */
  append(event: ChatEvent | Continued): Promise<void> {
    return (this.sent = this.sent.then(() => this.send(event)));
  }

  /** Adds a piece of text to the next append. It waits only for the append before that one. */
  async write(piece: string): Promise<void> {
    const [isPlanned, before] = [this.text !== '', this.sent];
    this.text += piece;
    if (isPlanned) return;
    this.sent = before.then(async () => {
      await sleep(joinMs(this.sequence));
      const { text } = this;
      this.text = '';
      await this.send({ type: 'text', text });
    });
    // The next call throws its error.
    this.sent.catch(() => {});
    await before;
  }

  /** Returns when all text is on disk. */
  flush(): Promise<void> {
    return this.sent;
  }

  private async send(event: ChatEvent | Continued): Promise<void> {
    const { activityType, activityId, workflowExecution, attempt } = Context.current().info;
    // This creates the stream, unless it exists.
    if (this.sequence === 0) await this.request('PUT');
    const producer = {
      'producer-id': `${activityType}/${activityId}/${workflowExecution?.runId}`,
      'producer-epoch': String(attempt),
      'producer-seq': String(this.sequence++),
    };
    await this.request('POST', producer, JSON.stringify(event));
  }

  private async request(method: string, headers: Record<string, string> = {}, body?: string): Promise<void> {
    const send = async (): Promise<{ status: number; text: string }> => {
      const signal = AbortSignal.timeout(10_000);
      const response = await fetch(this.url, { method, headers: { 'content-type': 'application/json', ...headers }, body, signal });
      return { status: response.status, text: await response.text() };
    };
    for (let repeats = 0; ; repeats++) {
      const { status, text } = await send().catch((error: Error) => ({ status: 503, text: String(error.cause ?? error) }));
      if (status < 300) return;
      const message = `${method} ${this.url} has failed: ${text}`;
      // The request is invalid, it lacks a key, or the stream is full.
      if ([400, 401, 413].includes(status)) throw ApplicationFailure.nonRetryable(message, 'StreamError');
      // After a refusal, a new attempt can write again. If one has taken over already, the server ignores this failure.
      if ((status < 500 && status !== 429) || repeats === REPEATS) throw ApplicationFailure.retryable(message, 'StreamError');
      await sleep(500, undefined, { signal: Context.current().cancellationSignal });
    }
  }
}
