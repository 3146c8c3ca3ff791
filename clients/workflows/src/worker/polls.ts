// The long polls of a worker.

import { randomUUID } from 'node:crypto';
import { setMaxListeners } from 'node:events';
import type { TaskQueue } from '../wire/messages.js';
import type { Response } from '../wire/rpcs.js';
import type { Host } from './host.js';
import type { Permits } from './permits.js';
import { waitUntil } from './wait.js';

const POLL_TIMEOUT = 20_000;
/** The pause after a poll that the server has refused. */
const REFUSAL_PAUSE = 2000;
/** How long polls may take to end at a stop. */
const WIND_DOWN = 2000;

type Poll = 'PollWorkflowTaskQueue' | 'PollActivityTaskQueue';

export class Polls {
  readonly #open = new Set<Promise<void>>();
  /** The server ends all polls with this key, also later ones. */
  readonly #key = randomUUID();
  readonly #stop = new AbortController();
  readonly #end = new AbortController();

  constructor(private readonly host: Host) {
    setMaxListeners(0, this.#stop.signal, this.#end.signal);
  }

  /** Polls until `end`. Each poll reserves one of `permits`, which `onTask` inherits. */
  async repeat<Name extends Poll>(
    name: Name,
    taskQueue: TaskQueue,
    onTask: (task: Response<Name>) => unknown,
    permits?: Permits,
  ): Promise<void> {
    for (;;) {
      await permits?.reserve();
      if (this.#stop.signal.aborted) return;
      const poll = this.#poll(name, taskQueue).then((task) => {
        if (task) onTask(task);
        else permits?.endReservation();
      });
      this.#open.add(poll);
      await poll;
      this.#open.delete(poll);
    }
  }

  /** The server ends the polls, so that no task is on its way here when they are aborted. */
  async end(deadline: number): Promise<void> {
    const { connection, stickyQueue, taskQueue } = this.host;
    this.#stop.abort();
    const request = { stickyTaskQueue: stickyQueue.name, workerInstanceKey: this.#key, taskQueue };
    const shutdown = connection
      .call('ShutdownWorker', request, { retryFor: 0 })
      .catch(() => this.#end.abort());
    await waitUntil(deadline, shutdown);
    await waitUntil(Date.now() + WIND_DOWN, Promise.all(this.#open));
    this.#end.abort();
  }

  async #poll<Name extends Poll>(
    name: Name,
    taskQueue: TaskQueue,
  ): Promise<Response<Name> | undefined> {
    const { connection } = this.host;
    const stopping = this.#stop.signal;
    const request = { taskQueue, workerInstanceKey: this.#key };
    const options = { timeout: POLL_TIMEOUT, retryFor: Infinity, signal: this.#end.signal };
    try {
      const task = await connection.call<Poll>(name, request, options);
      return task.taskToken?.length ? (task as Response<Name>) : undefined;
    } catch (cause) {
      if (stopping.aborted) return undefined;
      const what = `the worker cannot poll the task queue "${this.host.taskQueue}"`;
      connection.report(new Error(`${what}: ${(cause as Error).message}`, { cause }));
      await connection.pause(REFUSAL_PAUSE, stopping);
      return undefined;
    }
  }
}
