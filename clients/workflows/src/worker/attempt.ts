// One attempt of a step: it runs the code, and decides on a retry.

import { createHash } from 'node:crypto';
import { DELAY_MAX, type RetryPolicy, checkName, retryDelay } from '../options.js';
import type { Step } from '../run/calls/step.js';
import { type Marker, markerOverhead } from '../run/marker.js';
import { type RunFacts, type Scope, inScope } from '../run/scope.js';
import type { Connection } from '../transport/connection.js';
import type { StepInfo } from '../types.js';
import { toFailure } from '../wire/failures.js';
import { type Outcome, failedWith, outcomeOf, reportMinifiedClass } from './outcome.js';
import { reportingScope } from './rejections.js';
import { pauseAfter } from './retries.js';
import { type Producer, Streams } from './streams.js';

const ENDED = Promise.resolve();

type Conclusion = Pick<Marker, 'result' | 'failure' | 'retryIn'>;

export type Progress = Conclusion & Pick<Marker, 'endedAt' | 'streams'> & { startedAt: number };

/** Once it has ended, it keeps only what its marker needs, and nothing of the step's code. */
export class Attempt {
  ended = ENDED;
  /** How many workflow tasks wait for it. */
  holders = 0;
  expiry?: NodeJS.Timeout;
  #invocation?: Invocation;

  /** With `progress`, it has ended on another worker. */
  constructor(
    readonly key: string,
    readonly progress: Progress = { startedAt: Date.now() },
  ) {}

  get startedAt(): number {
    return this.progress.startedAt;
  }

  get endedAt(): number | undefined {
    return this.progress.endedAt;
  }

  begin(step: Step, facts: RunFacts, connection: Connection): this {
    this.#invocation = new Invocation(connection, facts, {
      workflowId: facts.workflowId,
      runId: facts.runId,
      stepNumber: step.number,
      stepName: step.name,
      attempt: step.attempt,
      startedAt: this.startedAt,
    });
    this.ended = this.#invocation.run(step).then((conclusion) => {
      Object.assign(this.progress, conclusion);
      this.progress.endedAt = Date.now();
      if (conclusion.failure) this.progress.streams = this.#invocation?.streamNames;
      this.#invocation = undefined;
    });
    return this;
  }

  abort(reason: Error): void {
    this.#invocation?.abort(reason);
  }

  /** The marker of its present state. */
  marker({ number, name, attempt, retry, isCancelled }: Step): Marker {
    const { result, failure, retryIn, streams } = this.progress;
    const stateOfFailure = isCancelled ? 'cancelled' : 'failed';
    const state = result ? 'completed' : failure ? stateOfFailure : 'running';
    return {
      number,
      name,
      attempt,
      attempts: retry.attempts === Infinity ? undefined : retry.attempts,
      state,
      startedAt: this.startedAt,
      endedAt: this.endedAt,
      retryIn: state === 'failed' ? retryIn : undefined,
      streams: streams ?? this.#invocation?.streamNames,
      result,
      failure,
    };
  }
}

/** The step's code while it runs. */
class Invocation {
  #controller?: AbortController;
  #streams?: Streams;
  #hasEnded = false;

  constructor(
    private readonly connection: Connection,
    private readonly facts: RunFacts,
    private readonly producer: Producer,
  ) {}

  get streamNames(): string[] | undefined {
    return this.#streams?.names;
  }

  /** Never rejects. */
  async run(step: Step): Promise<Conclusion> {
    const { timeout = Infinity, retry } = step;
    const work = this.#work(step);
    const outcome = await (timeout <= DELAY_MAX ? this.#within(timeout, work) : work);
    this.#hasEnded = true;
    this.#streams?.abandon();
    if (outcome.result) return outcome;
    reportMinifiedClass(this.connection, outcome);
    const isFinal = step.isCancelled || outcome.failure?.applicationFailureInfo?.nonRetryable;
    const retryIn = isFinal ? undefined : await this.#retryIn(retry, outcome.error);
    return { failure: outcome.failure, retryIn };
  }

  abort(reason: Error): void {
    const controller = (this.#controller ??= new AbortController());
    if (!controller.signal.aborted) this.#guarded(() => controller.abort(reason));
  }

  async #work(step: Step): Promise<Outcome> {
    const bytesMax = this.facts.bytesMax - markerOverhead(step.name);
    const outcome = await outcomeOf(
      () => step.body(this.#info(step)),
      step.label,
      bytesMax,
      step.keepsDates,
    );
    this.#hasEnded = true;
    try {
      if (this.#streams) await this.#streams.flush();
      if (step.streams) await this.#openStreams().replaceUnwritten(step.streams);
      return outcome;
    } catch (error) {
      return outcome.failure ? outcome : failedWith(error);
    }
  }

  #within(timeout: number, outcome: Promise<Outcome>): Promise<Outcome> {
    return new Promise((resolve) => {
      const timer = setTimeout(() => {
        const error = new Error(`the attempt has timed out after ${timeout} ms`);
        error.name = 'TimeoutError';
        resolve({ failure: { ...toFailure(error), stackTrace: undefined }, error });
        this.abort(error);
      }, timeout).unref();
      void outcome.then(resolve).then(() => clearTimeout(timer));
    });
  }

  async #retryIn(retry: RetryPolicy, error: unknown): Promise<number | undefined> {
    const usual = retryDelay(retry, this.producer.attempt);
    if (usual === undefined) return undefined;
    try {
      if (retry.if && !(await this.#guarded(() => retry.if?.(error)))) return undefined;
    } catch (cause) {
      // The predicate has not allowed a retry, which may do harm.
      const text = `retry.if has thrown, so there is no retry: ${toFailure(cause).message}`;
      this.#scope().run.report(text, cause);
      return undefined;
    }
    return pauseAfter(error, usual);
  }

  /** Most steps use none of these, which take longer to make than the rest of an attempt. */
  #info(step: Step): StepInfo {
    const { attempt } = this.producer;
    const controller = (): AbortController => (this.#controller ??= new AbortController());
    return {
      attempt,
      get signal() {
        return controller().signal;
      },
      get idempotencyKey() {
        return createHash('sha256').update(step.key).digest('hex').slice(0, 32);
      },
      stream: (name) => {
        checkName(name, 'the name of a stream');
        return { write: (value) => this.#write(name, value) };
      },
    };
  }

  #write(name: string, value: unknown): void {
    const { stepName } = this.producer;
    if (this.#hasEnded) {
      throw new Error(`step "${stepName}" writes to the stream "${name}" after its attempt's end`);
    }
    this.#openStreams().write(name, value);
  }

  #openStreams(): Streams {
    return (this.#streams ??= new Streams(this.connection, this.producer));
  }

  /** Runs callbacks of the step, so that what they leave uncaught is reported. */
  #guarded<T>(code: () => T): T {
    return inScope(this.#scope(), code);
  }

  #scope(): Scope {
    return reportingScope(this.connection, this.facts, `step "${this.producer.stepName}"`);
  }
}
