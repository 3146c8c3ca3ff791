// A step may itself end or block the process, and would do so on every worker.
//
// A step that is due after a task has timed out is a suspect. Before it begins again, a marker with
// the state "running" records its crashes so far. Before the last crash that is allowed, suspects
// run in isolation, so that those which only shared a worker with the culprit get through.

import type { Step } from '../run/calls/step.js';
import { type Marker, readMarker } from '../run/marker.js';
import { SDK_NAME } from '../wire/failures.js';
import type { HistoryEvent } from '../wire/messages.js';
import { isCrash } from './tail.js';
import type { Ticket, IsolationLock } from './isolation.js';

const PAUSE = { first: 600_000, max: 86_400_000 };
/** A step that has run for this long has more likely met a deployment than caused the crash. */
const LONG_STEP = { time: 60_000, crashesFactor: 5 };

/** How long code is left alone that has had this many crashes. */
export function crashPause(crashes: number, max: number): number {
  return Math.min(PAUSE.first * 2 ** Math.max(crashes - max, 0), PAUSE.max);
}

interface Suspect {
  crashes: number;
  /** How it has been running since the last crash, according to the history. */
  runs?: 'isolated' | 'with others';
  /** When it was last announced, by the server's clock. */
  startedAt?: number;
  isBlamed?: boolean;
  /** This worker has recorded that it begins. */
  isAnnounced?: boolean;
}

/** The suspects among the steps of one run. */
export class Suspects {
  readonly #byNumber = new Map<number, Suspect>();
  #ticket?: Ticket;
  /** The step that holds the lock. `since` is the time of the commit that has announced it. */
  #isolated?: { number: number; since?: number; isOver?: boolean };

  constructor(
    private readonly isolation: IsolationLock,
    private readonly max: number,
    private readonly wake: () => void,
  ) {}

  get isEmpty(): boolean {
    return this.#byNumber.size === 0;
  }

  get holdsLock(): boolean {
    return this.#isolated !== undefined;
  }

  read(history: readonly HistoryEvent[]): void {
    let aliveAt = 0;
    for (const event of history.slice(history.findIndex(isCrash))) {
      if (event.workflowTaskCompleted) aliveAt = event.eventTime ?? 0;
      if (isCrash(event)) this.#countCrash(aliveAt);
      else if (event.markerRecorded?.details?.step) {
        this.#apply(readMarker(event.markerRecorded), event.eventTime);
      }
    }
  }

  /** The step may have been running when the last task timed out. */
  add({ number }: Step): void {
    if (this.#byNumber.has(number)) return;
    this.#byNumber.set(number, { crashes: 1, isBlamed: this.max === 1 });
  }

  has({ number }: Step): boolean {
    return this.#byNumber.has(number);
  }

  mayBegin({ number }: Step): boolean {
    const suspect = this.#byNumber.get(number);
    return !suspect || suspect.isAnnounced === true;
  }

  /** The marker that a step needs which may not begin yet, unless it has to wait for the lock. */
  markerFor(step: Step): Marker | undefined {
    const suspect = this.#byNumber.get(step.number);
    if (!suspect || suspect.isAnnounced) return undefined;
    const { crashes, isBlamed } = suspect;
    if (isBlamed) return this.#failure(step, crashes);
    if (this.#needsIsolation(crashes) && !this.#tryLock()) return undefined;
    return { ...bareMarker(step, 'running'), startedAt: Date.now(), crashes };
  }

  /** Whether the step has used its time slice. A marker "running" without `crashes` ends it. */
  hasUsedTimeSlice({ number }: Step): boolean {
    if (this.#isolated?.number !== number || this.#isolated.isOver) return false;
    return Date.now() - (this.#isolated.since ?? Infinity) >= this.isolation.timeSlice;
  }

  /** The `crashes` for a marker "running" that leaves the step isolated. */
  crashesIfIsolated({ number }: Step): number | undefined {
    if (this.#isolated?.number !== number || this.#isolated.isOver) return undefined;
    return this.#byNumber.get(number)?.crashes;
  }

  /** Takes a marker that goes with the next commit. */
  recorded(marker: Marker): void {
    const { number, state } = marker;
    this.#apply(marker);
    const suspect = this.#byNumber.get(number);
    if (suspect && state === 'running') suspect.isAnnounced = true;
    if (suspect?.runs === 'isolated') this.#isolated ??= { number };
    else if (this.#isolated?.number === number) this.#isolated.isOver = true;
  }

  /** The next suspect may end the process, so the lock is held until the marker is on disk. */
  committed(): void {
    if (this.#isolated?.isOver) this.releaseLock();
    else if (this.#isolated) this.#isolated.since ??= Date.now();
  }

  /** Releases the lock if no step uses it, because the run cannot begin one now. */
  releaseUnusedLock(isRunning: (number: number) => boolean): void {
    if (!this.#ticket || !this.isolation.isGranted(this.#ticket)) return;
    if (!this.#isolated || !isRunning(this.#isolated.number)) this.releaseLock();
  }

  releaseLock(): void {
    if (this.#ticket) this.isolation.release(this.#ticket);
    this.#ticket = undefined;
    this.#isolated = undefined;
  }

  #needsIsolation(crashes: number): boolean {
    return crashes >= this.max - 1;
  }

  #tryLock(): boolean {
    if (!this.#ticket) {
      this.#ticket = { suspects: this.#countWaiting(), onGranted: this.wake };
      this.isolation.request(this.#ticket);
    }
    if (this.#isolated) this.#ticket.suspects = Math.max(this.#ticket.suspects, 2);
    return !this.#isolated && this.isolation.isGranted(this.#ticket);
  }

  #countWaiting(): number {
    const unannounced = [...this.#byNumber.values()].filter(({ isAnnounced }) => !isAnnounced);
    return unannounced.filter(({ crashes }) => this.#needsIsolation(crashes)).length;
  }

  #apply({ number, state, crashes, retryIn }: Marker, time?: number): void {
    if (state === 'running' && crashes === undefined) {
      const suspect = this.#byNumber.get(number);
      if (suspect) suspect.runs = 'with others';
    } else if (state === 'running' && crashes) {
      const runs = this.#needsIsolation(crashes) ? 'isolated' : 'with others';
      const known = this.#byNumber.get(number);
      const startedAt = known?.runs ? known.startedAt : time;
      this.#byNumber.set(number, { crashes, runs, startedAt });
    } else if (crashes && retryIn !== undefined) {
      this.#byNumber.set(number, { crashes });
    } else {
      this.#byNumber.delete(number);
    }
  }

  /** A culprit that always outlives its time slice is blamed after twice as many crashes. */
  #countCrash(aliveAt: number): void {
    for (const suspect of this.#byNumber.values()) {
      if (!suspect.runs) continue;
      suspect.crashes++;
      const isLong = aliveAt - (suspect.startedAt ?? Infinity) >= LONG_STEP.time;
      if (isLong) suspect.isBlamed = suspect.crashes >= LONG_STEP.crashesFactor * this.max;
      else suspect.isBlamed = suspect.runs === 'isolated' || suspect.crashes >= 2 * this.max;
      suspect.runs = undefined;
    }
  }

  #failure(step: Step, crashes: number): Marker {
    const workers = crashes === 1 ? 'a worker has' : `${crashes} workers have`;
    const message =
      `${workers} ended or hung during this step or the code right after it; ` +
      'look for process.exit, an uncaught exception, an endless loop or a lack of memory';
    return {
      ...bareMarker(step, 'failed'),
      crashes,
      endedAt: Date.now(),
      retryIn: step.attempt < step.retry.attempts ? crashPause(crashes, this.max) : undefined,
      failure: { message, source: SDK_NAME, applicationFailureInfo: { type: 'CrashLoop' } },
    };
  }
}

/** The marker of an attempt that has not begun. */
export function bareMarker({ number, name, attempt, retry }: Step, state: Marker['state']): Marker {
  const attempts = retry.attempts === Infinity ? undefined : retry.attempts;
  return { number, name, attempt, attempts, state };
}
