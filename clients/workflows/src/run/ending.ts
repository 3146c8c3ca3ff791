// How a run ends: the command for its outcome, and the warnings about what it leaves undone.

import { CancelledError, isMistake } from '../errors.js';
import { UNREADABLE, toFailure } from '../wire/failures.js';
import { type Command, CommandType } from '../wire/messages.js';
import { failCommand } from './commands.js';
import type { Run } from './run.js';
import { countByName } from './signals.js';
import { listed } from './warnings.js';

const CANCEL: Command = {
  commandType: CommandType.cancelWorkflowExecution,
  cancelWorkflowExecution: {},
};

export function complete(run: Run, workflowName: string, value: unknown): void {
  if (!run.checkTurn() || run.hasEnded) return;
  const result = run.pack([value], `the result of workflow "${workflowName}"`);
  run.outcome = {
    commandType: CommandType.completeWorkflowExecution,
    completeWorkflowExecution: { result },
  };
}

/** Takes what the function or a handler has thrown. */
export function fail(run: Run, thrown: unknown, from: 'function' | 'handler'): void {
  if (!run.checkTurn()) return;
  const failure = toFailure(thrown);
  const error = failure === UNREADABLE ? undefined : thrown;
  if (isMistake(error)) {
    run.fault ??= error as Error;
  } else if (isCancellation(error) && (run.rules.isCancelled || run.rules.edition === 1)) {
    // The function gets the cancellation too, and may still clean up.
    if (from === 'function') run.outcome ??= CANCEL;
  } else if (run.outcome) {
    run.warnings.add('unhandled-error', `a ${from} has failed at the end: ${failure.message}`);
  } else if (from === 'function' || !run.rules.passOn(thrown)) {
    run.outcome = failCommand(failure);
  }
}

function isCancellation(error: unknown): boolean {
  // `Promise.any` collects the errors of its members.
  const errors = error instanceof AggregateError ? error.errors : [error];
  return errors.length > 0 && errors.every((it) => it instanceof CancelledError);
}

/** Ends a cancelled run whose function no rejection can reach. */
export function endStranded(run: Run): void {
  run.outcome = CANCEL;
  run.warnings.add(
    'stranded',
    'the cancelled function waited for a promise that is no call of ctx, so the rest of it did ' +
      'not run, nor its clean-up; wait with ctx.until',
  );
}

export function warnAboutLeftovers(run: Run): void {
  const { warnings, calls } = run;
  run.rules.prepareClose();
  const continuation = run.outcome ? undefined : calls.continuation;
  const unread = continuation ? [] : run.rules.signals.unread;
  if (unread.length > 0) {
    warnings.add('unread-signals', `the run has ended with unread signals: ${countByName(unread)}`);
  }
  const dropped = [...calls.open.values()].filter((it) => it.isWork && !run.rules.hasLost(it));
  if (dropped.length > 0) {
    warnings.add(
      'unfinished-calls',
      `the run has ended without waiting for ${listed(dropped.map((call) => call.label))}; ` +
        'await each branch that must finish, and stop the others with ctx.race',
    );
  }
  if ((continuation ?? run).runningHandlers > 0) {
    warnings.add(
      'unfinished-handlers',
      'the function has ended while a handler of a signal was running; ' +
        'first await ctx.until(() => ctx.allHandlersFinished)',
    );
  }
  warnings.isClosed = true;
}
