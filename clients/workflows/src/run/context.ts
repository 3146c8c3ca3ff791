// The `ctx` of a run. Its methods are bound, so code may destructure it.

import { checkName } from '../options.js';
import type { Payload } from '../wire/messages.js';
import { unpack } from '../wire/payloads.js';
import type { Context } from '../workflow.js';
import type { Call } from './calls/call.js';
import * as create from './calls/create.js';
import { fail } from './ending.js';
import type { Run } from './run.js';
import { type Scope, currentScope, inScope } from './scope.js';

type Callback = (...args: never) => unknown;

export function createContext(run: Run): Context {
  return {
    workflowId: run.facts.workflowId,
    runId: run.facts.runId,
    step: method(run, 'step', create.step),
    sleep: method(run, 'sleep', create.sleep),
    signal: method(run, 'signal', create.signal),
    until: method(run, 'until', create.condition),
    activity: method(run, 'activity', create.activity),
    child: method(run, 'child', create.child),
    startChild: method(run, 'startChild', create.detachedChild),
    continueAsNew: method(run, 'continueAsNew', create.continuation),
    on: (name, handler) => setHandler(run, name, handler),
    query: (name, handler) => setQuery(run, name, handler),
    shield: (code) => shield(run, code),
    patched: (name) => patched(run, name),
    get isCancelled() {
      return run.cancellation.isRequested;
    },
    get allHandlersFinished() {
      return run.runningHandlers === 0;
    },
    get shouldContinueAsNew() {
      return run.shouldContinueAsNew;
    },
  };
}

function method<Args extends unknown[]>(
  run: Run,
  name: keyof Context,
  createCall: (run: Run, ...args: Args) => Call,
): (...args: Args) => Promise<never> {
  return function makeCall(...args) {
    // The run is stuck now. An error would make the code go on, in its `catch`.
    if (!run.checkCall(name)) return new Promise(() => {});
    const call = createCall(run, ...args);
    run.begin(call, makeCall);
    return call.promise as Promise<unknown> as Promise<never>;
  };
}

function setHandler(run: Run, name: string, handler: Callback): () => void {
  checkName(name, 'the name of a signal');
  create.checkFunction(handler, `ctx.on("${name}", (value) => …)`);
  run.checkCall('on');
  const scope: Scope = { ...currentScope(), run, kind: 'workflow', isHandler: true };
  return run.signals.setHandler(name, (input) => {
    run.isAwake = true;
    const args = readSignal(run, name, input);
    if (args) void inScope(scope, () => runHandler(run, () => handler(...(args as never))));
  });
}

/** No deployment could mend a signal that cannot be read, so it does not make the run stuck. */
function readSignal(run: Run, name: string, input: Payload[]): unknown[] | undefined {
  try {
    return unpack(input, `the value of signal "${name}"`);
  } catch (error) {
    run.warnings.add('lost-signal', `a signal was skipped: ${(error as Error).message}`);
    return undefined;
  }
}

async function runHandler(run: Run, handler: () => unknown): Promise<void> {
  run.runningHandlers++;
  try {
    const result = handler();
    if (result instanceof Promise) await result;
    run.checkTurn();
  } catch (error) {
    fail(run, error, 'handler');
  }
  run.runningHandlers--;
}

function setQuery(run: Run, name: string, handler: Callback): void {
  checkName(name, 'the name of a query');
  create.checkFunction(handler, `ctx.query("${name}", () => state)`);
  if (run.checkCall('query')) run.queries.set(name, handler);
}

async function shield<T>(run: Run, code: () => T | PromiseLike<T>): Promise<T> {
  create.checkFunction(code, 'ctx.shield(() => ctx.step(…))');
  run.checkCall('shield');
  const shield = { isOpen: true };
  try {
    return await inScope({ ...currentScope(), run, kind: 'workflow', shield }, code);
  } finally {
    shield.isOpen = false;
  }
}

function patched(run: Run, name: string): boolean {
  checkName(name, 'the name of a patch');
  return run.checkCall('patched') && run.notes.decide('patch', name, name, true);
}
