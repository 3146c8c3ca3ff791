/** Appends to a chat's stream, with plain HTTP (docs/guides/streams.md). */
import { setTimeout as sleep } from 'node:timers/promises';
import { ApplicationFailure, Context } from '@temporalio/activity';
import type { ChatEvent } from '../chat.js';
import type { Server } from '../settings.js';

/** A request is repeated so often, half a second apart, while the server restarts. Then the attempt fails. */
const REPEATS = 20;

/**
 * Writes for one attempt of the current activity. The activity is the producer, and its attempt is the epoch. So the server
 * stores a repeated append once, marks a retry for the readers, and refuses an attempt that has been replaced.
 */
export class StreamWriter {
  private readonly url: string;
  private sequence = 0;

  constructor({ httpAddress, namespace }: Server, chatId: string) {
    this.url = `http://${httpAddress}/streams/${encodeURIComponent(namespace)}/workflows/${encodeURIComponent(chatId)}/chat`;
  }

  /** Returns when the event is on disk. Wait for that before the next call. */
  async append(event: ChatEvent): Promise<void> {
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
      // The stream is full or closed, or a later attempt has taken over.
      if (status < 500 && status !== 429) throw ApplicationFailure.nonRetryable(message, 'StreamError');
      if (repeats === REPEATS) throw ApplicationFailure.retryable(message, 'StreamError');
      await sleep(500, undefined, { signal: Context.current().cancellationSignal });
    }
  }
}
