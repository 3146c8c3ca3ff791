// What stands for a part of a value that could not be stored. Code can await it, log it and pass it
// on. Any other use throws, so that nobody takes it for the real thing.

import { inspect } from 'node:util';
import { PayloadError } from '../errors.js';
import type { Loss } from './annotations.js';

const LOSS = Symbol.for('steadfast-workflows.loss');

/** What a placeholder stands for, or the getter that has thrown this error. */
export function lossOf(value: unknown): Loss | undefined {
  return (value as { [LOSS]?: Loss } | undefined)?.[LOSS];
}

export function labelOf({ reason }: Loss): string {
  return `[not stored: it is ${reason}]`;
}

export function placeholder(loss: Loss, message: string): object {
  const isFunction = loss.kind === 'lost function';
  const show = (): string => labelOf(loss);
  const fail = (): never => {
    throw new PayloadError(message);
  };
  const readable = {
    ...loss.fields,
    then: undefined,
    constructor: Object,
    toJSON: () => (isFunction ? undefined : show()),
    [Symbol.toStringTag]: undefined,
    [inspect.custom]: show,
    [LOSS]: loss,
  };
  // `console.log` looks at the target of a proxy, and passes by its traps.
  const target = Object.assign(isFunction ? function () {} : {}, { [inspect.custom]: show });
  return new Proxy(target, {
    get: (_, key) => (Object.hasOwn(readable, key) ? Reflect.get(readable, key) : fail()),
    has: (_, key) => (Object.hasOwn(loss.fields ?? {}, key) ? true : fail()),
    set: fail,
    ownKeys: fail,
    apply: fail,
    construct: fail,
  });
}

/** For a field that may have been no object. A comparison with a placeholder would not throw. */
export function throwingGetter(loss: Loss, message: string): () => never {
  return () => {
    throw Object.defineProperty(new PayloadError(message), LOSS, { value: loss });
  };
}
