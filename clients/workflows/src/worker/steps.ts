// The steps of a run while a worker holds its task: begins their attempts, and gives their markers
// to the machine.

import { CancelledError } from '../errors.js';
import type { Step } from '../run/calls/step.js';
import type { Marker } from '../run/marker.js';
import type { HistoryEvent } from '../wire/messages.js';
import type { Attempt } from './attempts.js';
import type { Host, LoadedRun } from './host.js';
import { Suspects, bareMarker } from './crashing-steps.js';
import { type Tail, isCrash } from './tail.js';

/** When an attempt gets a marker with the state "running", and how many have one at a time. */
const RUNNING_AFTER = 2000;
const SHOWN_MAX = 10;
/** The server ends a task after 30 minutes of heartbeats without commands. */
const RUNNING_EVERY = 300_000;
/** From this many running steps on, an outcome waits for others to share its commit. */
const WIDE = 16;
const LINGER = { shareOfDuration: 0.1, perStep: 0.1, beforeRetry: 100, max: 500 };
/** How often the run that holds the isolation lock checks whether other suspects wait. */
const LOCK_CHECK = 50;

interface Running {
  step: Step;
  readonly attempt: Attempt;
  isShown: boolean;
  /** The code has seen the signals that came before the end of the attempt. */
  isChecked?: boolean;
}

export class Steps {
  /** The attempts without a final marker, by the numbers of their steps. */
  readonly #running = new Map<number, Running>();
  /** Those of them that have ended, in that order. */
  readonly #ended = new Set<Running>();
  /** The attempts whose final markers wait for a commit. */
  readonly #recorded: Attempt[] = [];
  #suspects?: Suspects;
  #recordAt = Infinity;
  #showAt = Infinity;
  #lastMarkerAt = Date.now();

  constructor(
    private readonly host: Host,
    private readonly run: LoadedRun,
    private readonly wake: () => void,
  ) {}

  get running(): number {
    return this.#running.size;
  }

  /** Those whose outcomes the server does not have. */
  get attempts(): Attempt[] {
    return [...this.#recorded, ...Array.from(this.#running.values(), ({ attempt }) => attempt)];
  }

  get hasEnded(): boolean {
    return this.#ended.size > 0;
  }

  get hasUncommitted(): boolean {
    return this.#recorded.length > 0;
  }

  get hasSuspects(): boolean {
    return this.#suspects?.isEmpty === false;
  }

  /** When the outcomes of the attempts that have ended are to be recorded. */
  get recordAt(): number {
    return this.hasEnded && this.#ended.size === this.running ? 0 : this.#recordAt;
  }

  /** When there may be a marker to record. */
  get nextDue(): number {
    const lockCheck = this.#suspects?.holdsLock ? Date.now() + LOCK_CHECK : Infinity;
    return Math.min(this.recordAt, this.#showAt, lockCheck);
  }

  /** The due steps that have not begun. */
  get waiting(): Step[] {
    return this.run.machine.dueSteps.filter((step) => !this.#running.has(step.number));
  }

  /** Takes over the attempts that an earlier task has begun in this worker. */
  adopt(): void {
    const { facts } = this.run.machine;
    for (const step of this.waiting) if (this.host.attempts.has(step, facts)) this.#hold(step);
  }

  async findSuspects(history: readonly HistoryEvent[], tail: Tail): Promise<void> {
    if (!history.some(isCrash) || this.run.machine.fault) return;
    const suspects = new Suspects(this.host.isolation, this.host.maxCrashes, this.wake);
    this.#suspects = suspects;
    suspects.read(history);
    if (tail.ends.some(isCrash)) for (const step of this.waiting) suspects.add(step);
    // The worker of an adopted attempt has not crashed after all.
    for (const { step, attempt } of this.#running.values()) {
      if (!suspects.has(step) || attempt.endedAt !== undefined) continue;
      await this.#record(step, { ...attempt.marker(step), crashes: 0 });
    }
  }

  /** A new machine has its own objects for the steps that are running. */
  rebind(): void {
    for (const step of this.run.machine.dueSteps) {
      const running = this.#running.get(step.number);
      if (running) running.step = step;
    }
  }

  /** Records the end of the steps that were cancelled before they began. */
  async dropCancelled(waiting: readonly Step[]): Promise<void> {
    for (const step of waiting) {
      if (!step.isCancelled) continue;
      if (this.#suspects?.has(step)) {
        const text = `${step.label} counts as cancelled, but a lost worker may have done its work`;
        this.run.machine.run.warnings.add('interrupted-step', text);
      }
      if (!(await this.#record(step, bareMarker(step, 'cancelled')))) return;
    }
  }

  /** Records what the history must have before suspects may begin. Once it has, steps begin. */
  async beginWithSuspects(waiting: readonly Step[]): Promise<void> {
    for (const step of waiting) {
      const marker = this.#suspects?.markerFor(step);
      if (!marker) continue;
      if (!(await this.#record(step, marker))) return;
      if (!marker.failure) continue;
      const what = `${step.label} of workflow "${this.run.machine.facts.workflowId}" has failed`;
      this.host.connection.report(new Error(`${what}: ${marker.failure.message}`));
    }
    if (!this.run.machine.commands.isEmpty) return;
    this.begin(waiting.filter((step) => this.#suspects?.mayBegin(step)));
  }

  begin(waiting: readonly Step[]): void {
    for (const step of waiting) this.#hold(step);
  }

  /** Is called before the driver waits. */
  settle(): void {
    this.#suspects?.releaseUnusedLock((number) => this.#running.has(number));
    for (const { step, attempt } of this.#running.values()) {
      if (step.isCancelled) attempt.abort(new CancelledError());
    }
  }

  /** Whether the next outcome must wait for a look for new signals. */
  get needsCheck(): boolean {
    const { usesSignals, fault } = this.run.machine;
    return usesSignals && !fault && !this.#ended.values().next().value?.isChecked;
  }

  /** Call it before a look for new events. Returns what to call when the code has got them. */
  beginCheck(): () => void {
    const ended = [...this.#ended];
    return () => ended.forEach((running) => (running.isChecked = true));
  }

  /** Records as many outcomes as fit into the next commit. */
  async recordOutcomes(): Promise<void> {
    for (const running of this.#ended) {
      if (this.needsCheck) return;
      const { step, attempt } = running;
      const marker = attempt.marker(step);
      if (!(await this.run.machine.record(step, marker))) return;
      this.#onMarker(marker);
      this.#ended.delete(running);
      this.#running.delete(step.number);
      this.#recorded.push(attempt);
    }
    this.#recordAt = Infinity;
    if (this.running === 0) this.#showAt = Infinity;
  }

  /** Records the markers with the state "running" that are due. */
  async recordRunning(): Promise<void> {
    for (const { step, attempt } of this.#suspects?.holdsLock ? this.#running.values() : []) {
      if (attempt.endedAt !== undefined || !this.#suspects?.hasUsedTimeSlice(step)) continue;
      await this.#record(step, attempt.marker(step));
    }
    if (Date.now() < this.#showAt) return;
    this.#showAt = Date.now() + RUNNING_AFTER;
    for (const running of this.#toShow()) {
      const { step, attempt } = running;
      if (attempt.endedAt !== undefined) continue;
      const crashes = this.#suspects?.crashesIfIsolated(step);
      running.isShown = await this.#record(step, { ...attempt.marker(step), crashes });
    }
  }

  /** The server has the markers that were recorded. */
  committed(): void {
    for (const attempt of this.#recorded.splice(0)) this.host.attempts.release(attempt, 0);
    this.#suspects?.committed();
  }

  releaseLock(): void {
    this.#suspects?.releaseLock();
  }

  /** Lets go of all attempts. For this many milliseconds, another task may adopt them. */
  release(keepFor: number): void {
    for (const attempt of this.attempts) this.host.attempts.release(attempt, keepFor);
  }

  #toShow(): Running[] {
    const now = Date.now();
    const oldest = [...this.#running.values()].slice(0, SHOWN_MAX);
    if (now - this.#lastMarkerAt >= RUNNING_EVERY) return oldest.slice(0, 1);
    return oldest.filter(
      ({ attempt, isShown }) => !isShown && now - attempt.startedAt >= RUNNING_AFTER / 2,
    );
  }

  #hold(step: Step): void {
    const attempt = this.host.attempts.hold(step, this.run.machine.facts);
    if (!attempt) return;
    const running = { step, attempt, isShown: this.#suspects?.has(step) ?? false };
    this.#running.set(step.number, running);
    this.#showAt = Math.min(this.#showAt, Date.now() + RUNNING_AFTER);
    if (attempt.endedAt === undefined) void attempt.ended.then(() => this.#onEnded(running));
    else this.#onEnded(running);
  }

  #onEnded(running: Running): void {
    const before = this.recordAt;
    this.#ended.add(running);
    this.#recordAt = Math.min(this.#recordAt, Date.now() + this.#linger(running));
    if (this.recordAt < before) this.wake();
  }

  /** A commit costs three events, so a wide fan-out must not have one for each outcome. */
  #linger({ step, attempt }: Running): number {
    if (this.running < WIDE) return 0;
    const byDuration = (Date.now() - attempt.startedAt) * LINGER.shareOfDuration;
    const byRetry = Math.min(attempt.marker(step).retryIn ?? 0, LINGER.beforeRetry);
    return Math.min(Math.max(byDuration, byRetry, this.running * LINGER.perStep), LINGER.max);
  }

  async #record(step: Step, marker: Marker): Promise<boolean> {
    if (!(await this.run.machine.record(step, marker))) return false;
    this.#onMarker(marker);
    return true;
  }

  #onMarker(marker: Marker): void {
    this.#lastMarkerAt = Date.now();
    this.#suspects?.recorded(marker);
  }
}
