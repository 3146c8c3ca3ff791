// How a history records an attempt of a step. Every version of this format must replay for ever
// (docs/internals/small-sdk.md).

import { Fault } from '../wire/failures.js';
import {
  type Command,
  CommandType,
  type Failure,
  type HistoryEvent,
  type Payload,
} from '../wire/messages.js';
import { jsonPayload, unpack } from '../wire/payloads.js';

const MARKER_NAME = 'steadfast-step';
const VERSION = 1;
const UPGRADE = 'upgrade steadfast-workflows';
/** The server takes a summary of 400 bytes, and JSON needs at most six for a character. */
const SUMMARY_MAX = 64;

export interface Marker {
  /** Of the step among the run's calls. */
  number: number;
  name: string;
  attempt: number;
  state: 'running' | 'completed' | 'failed' | 'cancelled';
  startedAt?: number;
  endedAt?: number;
  /** How many attempts the step may have, unless that is unlimited. */
  attempts?: number;
  /** The pause before the next attempt. A replay goes by this, so the options may change. */
  retryIn?: number;
  /** The id of another step's timer, if the pause is shared with that step. */
  retryTimer?: string;
  /** How often a worker was lost while it ran the step. */
  crashes?: number;
  /** The streams that the attempt has written, unless it has completed. */
  streams?: string[];
  result?: Payload[];
  failure?: Failure;
}

/** The most that the marker of a step takes besides its result. */
export function markerOverhead(name: string): number {
  return 256 + Buffer.byteLength(JSON.stringify(name));
}

export function markerKey({ number, attempt, state }: Marker): string {
  return `marker ${number} ${attempt} ${state}`;
}

export function summaryOf(text: string): Command['userMetadata'] {
  return { summary: jsonPayload(text.slice(0, SUMMARY_MAX)) };
}

export function markerCommand({ result, failure, ...facts }: Marker): Command {
  const step = [jsonPayload({ version: VERSION, ...facts })];
  return {
    commandType: CommandType.recordMarker,
    userMetadata: summaryOf(facts.name),
    recordMarker: {
      markerName: MARKER_NAME,
      details: result ? { step, result } : { step },
      failure,
    },
  };
}

export function readMarker(recorded: NonNullable<HistoryEvent['markerRecorded']>): Marker {
  const { markerName = '', details, failure } = recorded;
  if (markerName !== MARKER_NAME) {
    const advice = markerName.startsWith('steadfast-') ? UPGRADE : 'another SDK has begun this run';
    throw new Fault('UnknownMarker', `the history has the marker "${markerName}", so ${advice}`);
  }
  const [facts] = unpack(details?.step, 'the marker of a step') as (Marker & { version: number })[];
  if (facts?.version !== VERSION) {
    const message = `the history has a marker of version ${facts?.version}; ${UPGRADE}`;
    throw new Fault('UnknownMarker', message);
  }
  return Object.assign(facts, { result: details?.result, failure });
}
