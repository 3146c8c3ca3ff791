// Lets the SDK claim errors that nothing has caught, before the runtime or the application sees
// them.
//
// A listener would not do: the application's own one may exit, and that of a test runner fails a
// test.

import { EventEmitter } from 'node:events';
import { runInThisContext } from 'node:vm';

/** Its functions are called in the async context of the error. */
export interface Claimant {
  /** Each returns whether it has taken care of the error. */
  rejection(reason: unknown, promise: Promise<unknown>): boolean;
  exception(error: unknown, origin: string): boolean;
  /** A rejection gets a handler after all. */
  handled(promise: Promise<unknown>): boolean;
}

type Method = (...args: unknown[]) => unknown;

const KEY = Symbol.for('steadfast-workflows.claimants');
const LISTENER_METHODS = [
  'on',
  'once',
  'off',
  'addListener',
  'prependListener',
  'prependOnceListener',
  'removeListener',
  'removeAllListeners',
  'listeners',
  'rawListeners',
  'listenerCount',
] as const;

/** All copies of this package share one interception. It keeps none of them in memory. */
export function intercept(claimant: Claimant): void {
  // Jest gives each test file a copy of `process`, which gets no events.
  const real: NodeJS.Process & { [KEY]?: WeakRef<Claimant>[] } = runInThisContext('process');
  const earlier = real[KEY];
  const others = earlier?.filter((it) => ![undefined, claimant].includes(it.deref())) ?? [];
  real[KEY] = [...others, new WeakRef(claimant)];
  if (earlier) return;

  const all = (): Claimant[] => real[KEY]?.flatMap((it) => it.deref() ?? []) ?? [];
  const install = real.versions.bun ? interceptOnBun : interceptOnNode;
  install(real, {
    rejection: (reason, promise) => all().some((it) => it.rejection(reason, promise)),
    exception: (error, origin) => all().some((it) => it.exception(error, origin)),
    handled: (promise) => all().some((it) => it.handled(promise)),
  });
}

/** Node.js takes an error for handled if `process.emit` returns true. */
function interceptOnNode(real: NodeJS.Process, claimant: Claimant): void {
  const claims = (event: unknown, first?: unknown, second?: unknown): boolean => {
    if (event === 'unhandledRejection') {
      return claimant.rejection(first, second as Promise<unknown>);
    }
    if (event === 'uncaughtException') return claimant.exception(first, second as string);
    return event === 'rejectionHandled' && claimant.handled(first as Promise<unknown>);
  };
  const emitter = real as unknown as { emit: Method };
  const wrappers = new WeakSet<Method>();
  const wrap = (): void => {
    const { emit } = emitter;
    if (wrappers.has(emit)) return;
    emitter.emit = function (event, ...args) {
      return claims(event, ...args) || emit.call(this, event, ...args);
    };
    wrappers.add(emitter.emit);
  };
  wrap();
  // The package signal-exit puts an earlier `emit` back whenever it adds or removes its listeners.
  for (const event of ['newListener', 'removeListener']) real.on(event, () => real.nextTick(wrap));
}

/** Bun calls the listeners without `process.emit`. */
function interceptOnBun(real: NodeJS.Process, claimant: Claimant): void {
  const application = new EventEmitter();
  for (const listener of real.listeners('unhandledRejection')) {
    application.on('unhandledRejection', listener);
  }
  real.removeAllListeners('unhandledRejection');
  real.on('unhandledRejection', (reason, promise) => {
    if (claimant.rejection(reason, promise)) return;
    if (!application.emit('unhandledRejection', reason, promise)) throw reason;
  });
  redirectListeners('unhandledRejection', real, application);

  real.on('rejectionHandled', claimant.handled);
  real.on('uncaughtExceptionMonitor', (error, origin) => {
    if (real.hasUncaughtExceptionCaptureCallback() || !claimant.exception(error, origin)) return;
    real.setUncaughtExceptionCaptureCallback(() => real.setUncaughtExceptionCaptureCallback(null));
  });
}

function redirectListeners(event: string, from: EventEmitter, to: EventEmitter): void {
  for (const name of LISTENER_METHODS) {
    const original = from[name] as Method;
    const redirected: Method = (...args) => {
      if (args[0] !== event) return original.apply(from, args);
      const result = (to[name] as Method).apply(to, args);
      return result === to ? from : result;
    };
    Object.assign(from, { [name]: redirected });
  }
}
