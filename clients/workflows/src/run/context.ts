// The `ctx` of a run. Its methods are bound, so code may destructure it.

import { format } from 'node:util';
import { type Named, checkName, nameOf } from '../options.js';
import { toFailure } from '../wire/failures.js';
import type { Payload } from '../wire/messages.js';
import type { Context, Logger } from '../workflow.js';
import type { Call } from './calls/call.js';
import * as create from './calls/create.js';
import { fail } from './ending.js';
import { race } from './race.js';
import type { Run } from './run.js';
import { type Scope, currentScope, inScope } from './scope.js';

type Callback = (...args: never) => unknown;

export function createContext(run: Run): Context {
  let logger: Logger | undefined;
  return {
    edition: run.rules.edition,
    workflowId: run.facts.workflowId,
    runId: run.facts.runId,
    step: method(run, 'step', create.step),
    sleep: method(run, 'sleep', create.sleep),
    signal: method(run, 'signal', create.signal),
    select: method(run, 'select', create.selection),
    until: method(run, 'until', create.condition),
    activity: method(run, 'activity', create.activity),
    child: method(run, 'child', create.child),
    startChild: method(run, 'startChild', create.detachedChild),
    continueAsNew: method(run, 'continueAsNew', create.continuation),
    on: (name: Named, handler: Callback) => setHandler(run, name, handler),
    query: (name: Named, handler: Callback) => setQuery(run, name, handler),
    shield: (code) => run.rules.track(shield(run, code)),
    race: (branches, ...rest: unknown[]) => run.rules.track(checkedRace(run, branches, rest)),
    now: () => run.now(),
    get log() {
      return (logger ??= createLogger(run));
    },
    patched: (name) => patched(run, name),
    get isCancelled() {
      return run.rules.isCancelled;
    },
    get allHandlersFinished() {
      return run.runningHandlers === 0;
    },
    get shouldContinueAsNew() {
      return run.rules.shouldContinueAsNew;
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

function setHandler(run: Run, signal: Named, handler: Callback): () => void {
  const name = nameOf(signal, 'the name of a signal');
  create.checkFunction(handler, `ctx.on("${name}", (value) => …)`);
  run.checkCall('on');
  const scope: Scope = {
    ...currentScope(),
    run,
    kind: 'workflow',
    isHandler: true,
    branch: undefined,
  };
  return run.rules.signals.setHandler(name, (input) => {
    run.isAwake = true;
    const args = readSignal(run, name, input);
    const code = (): unknown => handler(...(args as never));
    if (args) void run.traced(() => inScope(scope, () => runHandler(run, code)));
  });
}

/** No deployment could mend a signal that cannot be read, so it does not make the run stuck. */
function readSignal(run: Run, name: string, input: Payload[]): unknown[] | undefined {
  try {
    return run.unpack(input, `the value of signal "${name}"`);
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

function setQuery(run: Run, query: Named, handler: Callback): void {
  const name = nameOf(query, 'the name of a query');
  create.checkFunction(handler, `ctx.query("${name}", () => state)`);
  if (run.checkCall('query')) run.queries.set(name, handler);
}

async function shield<T>(run: Run, code: () => T | PromiseLike<T>): Promise<T> {
  create.checkFunction(code, 'ctx.shield(() => ctx.step(…))');
  run.checkCall('shield');
  const shield = { isOpen: true };
  try {
    const outer = currentScope();
    const scope = { ...outer, run, kind: 'workflow', shield, shieldedFrom: outer?.branch } as const;
    return await inScope(scope, code);
  } finally {
    shield.isOpen = false;
  }
}

function checkedRace(
  run: Run,
  branches: readonly (() => unknown)[],
  rest: unknown[],
): Promise<never> {
  const example = "ctx.race([() => ctx.step(…), () => ctx.sleep('1h')])";
  if (rest.length > 0) throw new TypeError(`ctx.race has no options; it is used as in ${example}`);
  create.checkFunction(Array.isArray(branches) && branches[0], example);
  for (const branch of branches) create.checkFunction(branch, example);
  return (run.checkCall('race') ? race(run, branches) : new Promise(() => {})) as Promise<never>;
}

/** The code of a step or a query is never replayed. */
function createLogger(run: Run): Logger {
  const method =
    (level: keyof Logger) =>
    (...values: unknown[]): void => {
      const scope = currentScope();
      if (run.notes.isReplaying && scope?.kind !== 'step') return;
      try {
        const { onLog, logger } = run.observer;
        onLog?.({ time: Date.now(), level, message: format(...values), ...scope?.place });
        logger?.[level](...values);
      } catch (error) {
        // A replay would not throw here.
        run.report(`the logger has thrown: ${toFailure(error).message}`, error);
      }
    };
  return {
    debug: method('debug'),
    info: method('info'),
    warn: method('warn'),
    error: method('error'),
  };
}

function patched(run: Run, name: string): boolean {
  checkName(name, 'the name of a patch');
  return run.checkCall('patched') && run.notes.decide('patch', name, name, true);
}
