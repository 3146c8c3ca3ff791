// The calls of a run, by their numbers. Of a settled call, only its label stays in memory.

import { Fault } from '../../wire/failures.js';
import type { Call } from './call.js';
import { Continuation } from './continuation.js';
import { Step } from './step.js';
import { Condition } from './waits.js';

export class Calls {
  readonly open = new Map<number, Call>();
  /** These three are among the open calls. */
  readonly steps = new Set<Step>();
  readonly conditions = new Set<Condition>();
  /** How many calls the code had made when its last turn ended. */
  countBeforeTurn = 0;
  #continuation?: Continuation;
  readonly #labels: string[] = [];
  #stacks?: Map<number, Error>;

  get count(): number {
    return this.#labels.length;
  }

  get continuation(): Continuation | undefined {
    return this.#continuation?.isCancelled ? undefined : this.#continuation;
  }

  /** Returns the call's number. */
  add(call: Call): number {
    const number = this.#labels.push(call.label);
    this.open.set(number, call);
    if (call instanceof Step) this.steps.add(call);
    else if (call instanceof Condition) this.conditions.add(call);
    else if (call instanceof Continuation) this.#continuation ??= call;
    return number;
  }

  /** Returns false if the call is not open. */
  remove(call: Call): boolean {
    if (call instanceof Step) this.steps.delete(call);
    else if (call instanceof Condition) this.conditions.delete(call);
    return this.open.delete(call.number);
  }

  /** From now on, a mismatch has the stack of its call. That is too costly for ordinary tasks. */
  keepStacks(): void {
    this.#stacks = new Map();
  }

  noteStack(call: Call, method: (...args: never) => unknown): void {
    if (!this.#stacks) return;
    const holder = new Error(call.label);
    Error.captureStackTrace(holder, method);
    this.#stacks.set(call.number, holder);
  }

  /** The fault for a call of the history that the code has not made. */
  mismatch(number: number, recorded: string): Fault {
    const waiting = [...this.open.values()].slice(0, 3).map((call) => call.label);
    const instead = waiting.length > 0 ? `waits for ${waiting.join(' and ')}` : 'ends';
    const label = this.#labels[number - 1];
    const now = label ? `is now ${label}` : `the code now ${instead} before it`;
    const message = `the workflow's code has changed: call ${number} was ${recorded}, and ${now}`;
    const advice = 'put the change behind ctx.patched, or reset the run';
    const fault = new Fault('ChangedCode', `${message}; ${advice}`);
    if (this.#stacks) fault.stack = this.#stacks.get(Math.min(number, this.count))?.stack ?? '';
    return fault;
  }
}
