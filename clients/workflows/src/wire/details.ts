// The data of an error, such as its `code`, as the details of a failure.

import type { Fields } from '../values/classes.js';
import { setField } from '../values/annotations.js';
import type { Payload } from './messages.js';
import { pack, sizeOf, unpack } from './payloads.js';

const WHAT = 'the data of an error';
/** Each failed attempt writes them to the history. */
const BYTES_MAX = 4000;
const FIELDS_MAX = 64;
/** A failure has fields of its own for these. */
const STANDARD = ['name', 'message', 'stack', 'cause', 'nonRetryable'];
/** HTTP clients put the request there, with its credentials. */
const OF_REQUEST = ['config', 'options', 'request'];

/** One object with the fields that can be stored whole. If not all fit, it has the smallest. */
export function toDetails(error: object): Payload[] | undefined {
  const keys = new Set(['code', ...Object.keys(error).slice(0, FIELDS_MAX)]);
  const fields = [...keys]
    .filter((key) => !STANDARD.includes(key) && !OF_REQUEST.includes(key))
    .map((key) => ({ key, size: sizeOfField(error as Fields, key) }))
    .sort((one, other) => one.size - other.size);
  const data: Fields = {};
  let room = BYTES_MAX;
  for (const { key, size } of fields) {
    if (size > room) break;
    room -= size;
    setField(data, key, (error as Fields)[key]);
  }
  return room < BYTES_MAX ? pack([data], WHAT, Infinity, false) : undefined;
}

/** Infinity if there is nothing that can be stored. */
function sizeOfField(error: Fields, key: string): number {
  try {
    return error[key] === undefined
      ? Infinity
      : sizeOf(pack([{ [key]: error[key] }], WHAT, Infinity, false));
  } catch {
    return Infinity;
  }
}

/** The details of another SDK's failure may be any values, so they become the field `details`. */
export function addDetails(error: Error, payloads: Payload[], areFields: boolean): void {
  try {
    const details = unpack(payloads, WHAT);
    const data = areFields ? (details[0] as Fields) : { details };
    for (const [key, value] of Object.entries(data)) setField(error, key, value);
  } catch {
    // Details that need a codec must not hide the error itself.
  }
}
