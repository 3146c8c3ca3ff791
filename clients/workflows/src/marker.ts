// How a history records an attempt of a step. Every version of this format must replay for ever (docs/internals/small-sdk.md).

import { Fault } from './failures.js';
import { type Command, CommandType, type Failure, type HistoryEvent, type Payload } from './messages.js';
import { jsonPayload, unpack } from './payloads.js';

const MARKER_NAME = 'steadfast-step';
const VERSION = 1;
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
  /** The pause before the next attempt. A replay goes by this, so the step's options may change. */
  retryIn?: number;
  result?: Payload[];
  failure?: Failure;
}

/** The most that the marker of a step takes besides its result. */
export function markerOverhead(name: string): number {
  return 256 + Buffer.byteLength(JSON.stringify(name));
}

export function markerCommand({ number, name, attempt, attempts, state, startedAt, endedAt, retryIn, result, failure }: Marker): Command {
  const step = [jsonPayload({ version: VERSION, number, name, attempt, attempts, state, startedAt, endedAt, retryIn })];
  return {
    commandType: CommandType.recordMarker,
    userMetadata: { summary: jsonPayload(name.slice(0, SUMMARY_MAX)) },
    recordMarker: { markerName: MARKER_NAME, details: result ? { step, result } : { step }, failure },
  };
}

export function readMarker({ markerName, details, failure }: NonNullable<HistoryEvent['markerRecorded']>): Marker {
  if (markerName !== MARKER_NAME) throw new Fault('UnknownMarker', `the history has the marker "${markerName}", so another SDK has begun this run`);
  const facts = unpack(details?.step, 'the marker of a step')[0] as (Marker & { version: number }) | undefined;
  if (facts?.version !== VERSION) throw new Fault('UnknownMarker', `the history has a marker of version ${facts?.version}; upgrade steadfast-workflows`);
  return Object.assign(facts, { result: details?.result, failure });
}
