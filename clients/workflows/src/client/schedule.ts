// Schedules that are declared in code. Each start of the program may declare them again.

import { randomUUID } from 'node:crypto';
import { types } from 'node:util';
import { ServerError } from '../errors.js';
import { checkName, checkOptions, toMilliseconds } from '../options.js';
import { type Connection, hasCode } from '../transport/connection.js';
import type { Duration } from '../types.js';
import type { Request } from '../wire/rpcs.js';
import { RUN_OPTIONS, type StartOptions, startRequest } from './start.js';

/** Processes that declare one schedule at the same time try again after a random pause. */
const CONFLICT_PAUSE_MAX = 100;
const OVERLAPS = { skip: 1, wait: 2, replace: 4, allow: 6 };

export interface ScheduleOptions<Args extends unknown[] = unknown[]> extends Pick<
  StartOptions<Args>,
  'args' | 'taskQueue' | 'taskTimeout' | 'searchAttributes'
> {
  /** The schedule's id. Each run has it, with its due time. */
  id: string;
  /** A cron expression, such as "30 2 * * *". Give this or `every`. */
  cron?: string | undefined;
  every?: Duration | undefined;
  /** For `cron`, such as "Europe/Berlin". The default is UTC. */
  timeZone?: string | undefined;
  /**
   * While the last run is open: "skip" the new one, let it "wait", "replace" the old one, or
   * "allow" both.
   */
  overlap?: keyof typeof OVERLAPS | undefined;
  /** Each run times out after this time. */
  deadline?: Duration | undefined;
}

type Schedule = NonNullable<Request<'CreateSchedule'>['schedule']>;

export function toSchedule(
  workflow: string,
  options: ScheduleOptions,
  taskQueue: string,
): Schedule {
  checkOptions(options, [...RUN_OPTIONS, 'cron', 'every', 'timeZone', 'overlap'], 'schedule');
  checkName(options.id, 'the id of a schedule');
  const { cron, every, timeZone, overlap = 'skip', ...run } = options;
  if (!Object.hasOwn(OVERLAPS, overlap)) {
    throw new TypeError(
      `overlap must be one of ${Object.keys(OVERLAPS).join(', ')}, but is "${overlap}"`,
    );
  }
  if (types.isDate(run.deadline)) {
    throw new TypeError('the deadline of a schedule must be a duration');
  }
  return {
    spec: toSpec(cron, every, timeZone),
    action: { startWorkflow: startRequest(workflow, run, taskQueue) },
    policies: { overlapPolicy: OVERLAPS[overlap] },
  };
}

function toSpec(cron?: string, every?: Duration, timezoneName?: string): Schedule['spec'] {
  if ((cron === undefined) === (every === undefined)) {
    throw new TypeError('a schedule needs either cron or every');
  }
  if (every !== undefined && timezoneName !== undefined) throw new TypeError('timeZone needs cron');
  if (every !== undefined) return { interval: [{ interval: toInterval(every) }] };
  checkName(cron, 'cron');
  // As in a crontab, a fixed time of day has one run also when the clocks change.
  const isFixed = !cron
    .trim()
    .split(/\s+/, 2)
    .some((field) => field.startsWith('*'));
  const option =
    isFixed && !/\s#|^\s*@(every|hourly)/.test(cron) ? ' # steadfast: clock-changes=once' : '';
  return { cronString: [cron.trim() + option], timezoneName };
}

function toInterval(every: Duration): number {
  const ms = toMilliseconds(every, 'every');
  if (ms % 1000 !== 0) throw new TypeError(`every must be whole seconds, but is ${ms} ms`);
  return ms;
}

/** Creates the schedule, or replaces its settings. A pause stays. */
export async function upsertSchedule(
  connection: Connection,
  scheduleId: string,
  schedule: Schedule,
): Promise<void> {
  for (;;) {
    const existing = await connection
      .call('DescribeSchedule', { scheduleId })
      .catch((error: unknown) => {
        if (!hasCode(error, 'NOT_FOUND')) throw error;
      });
    const state = existing?.schedule?.state;
    const request = { scheduleId, schedule: { ...schedule, state }, requestId: randomUUID() };
    try {
      if (!existing) await connection.call('CreateSchedule', request);
      else {
        await connection.call('UpdateSchedule', {
          ...request,
          conflictToken: existing.conflictToken,
        });
      }
      return;
    } catch (error) {
      const isConflict = error instanceof ServerError && error.message.includes('conflict token');
      if (!isConflict && !hasCode(error, 'ALREADY_EXISTS')) throw error;
    }
    await connection.pause(Math.random() * CONFLICT_PAUSE_MAX);
  }
}

export async function deleteSchedule(connection: Connection, scheduleId: string): Promise<void> {
  checkName(scheduleId, 'the id of a schedule');
  await connection.call('DeleteSchedule', { scheduleId }).catch((error: unknown) => {
    if (!hasCode(error, 'NOT_FOUND')) throw error;
  });
}
