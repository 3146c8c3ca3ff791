// The heartbeats of an activity's attempt. Their answers say when the attempt should end.

import { CancelledError, ClosedError } from '../errors.js';
import { DELAY_MAX } from '../options.js';
import type { Connection } from '../transport/connection.js';
import type { ActivityTask } from '../wire/messages.js';
import { isLostTask } from './lease.js';

/** The longest interval for an activity that uses its signal. */
const LISTENING_INTERVAL = 2000;

export class Heartbeats {
  isCancelled = false;
  #controller?: AbortController;
  #timer?: NodeJS.Timeout;
  #hasStopped = false;

  constructor(
    private readonly connection: Connection,
    private readonly task: ActivityTask,
    private readonly report: (error: Error) => void,
  ) {
    if (task.heartbeatTimeout) this.#start(DELAY_MAX);
  }

  get signal(): AbortSignal {
    if (!this.#controller && !this.#hasStopped) this.#start(LISTENING_INTERVAL);
    this.#controller ??= new AbortController();
    return this.#controller.signal;
  }

  stop(): void {
    this.#hasStopped = true;
    clearInterval(this.#timer);
  }

  #start(intervalMax: number): void {
    const interval = Math.min((this.task.heartbeatTimeout || Infinity) / 3, intervalMax);
    clearInterval(this.#timer);
    this.#timer = setInterval(() => void this.#send(), interval).unref();
  }

  async #send(): Promise<void> {
    const request = { taskToken: this.task.taskToken };
    const options = { retryFor: 0 };
    try {
      const answer = await this.connection.call('RecordActivityTaskHeartbeat', request, options);
      if (!answer.cancelRequested || !this.#controller) return;
      this.isCancelled = true;
      this.abort(new CancelledError());
    } catch (error) {
      if (!isLostTask(error) && !(error instanceof ClosedError)) this.report(error as Error);
      else this.abort(new Error('the run no longer waits for this attempt'));
    }
  }

  abort(reason: Error): void {
    if (!this.#hasStopped) this.#controller?.abort(reason);
  }
}
