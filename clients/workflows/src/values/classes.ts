// What kind of thing a value is. It may be of another realm, as under Jest, where `instanceof`
// fails.

import { EventEmitter } from 'node:events';
import { Stream } from 'node:stream';
import { types } from 'node:util';
import type { Loss } from './annotations.js';
import { lossOf } from './placeholders.js';

/** A deeper value may have a circle. */
const PLAIN_DEPTH_MAX = 32;
/** What is kept of the response of an HTTP client. */
const RESPONSE_FIELDS = ['ok', 'status', 'statusCode', 'statusText', 'body'];

export type Fields = Record<string, unknown>;

export function tagOf(value: unknown): string {
  return Object.prototype.toString.call(value).slice('[object '.length, -1);
}

export function isError(value: unknown): value is Error {
  return value instanceof Error || types.isNativeError(value);
}

/** A subclass of Error need not set its name. */
export function nameOfError(error: Partial<Error>): string {
  const name = typeof error.name === 'string' ? error.name : 'Error';
  return name === 'Error' && isError(error) ? error.constructor.name || name : name;
}

/** Whether JSON is sure to lose nothing. Most values are plain, so this check copies nothing. */
export function isPlain(value: unknown, keepsDates: boolean): boolean {
  try {
    return isPlainAt(value, 0, keepsDates);
  } catch {
    return false;
  }
}

function isPlainAt(value: unknown, depth: number, keepsDates: boolean): boolean {
  if (typeof value === 'string' || typeof value === 'boolean') return true;
  if (value === null || value === undefined) return true;
  if (typeof value !== 'object') return Number.isFinite(value);
  if (depth > PLAIN_DEPTH_MAX) return false;
  if ((value as Fields).toJSON) {
    return !keepsDates && types.isDate(value) && !Number.isNaN(value.getTime());
  }
  if (Array.isArray(value)) {
    if (keepsDates && value.includes(undefined)) return false;
    for (const element of value) if (!isPlainAt(element, depth + 1, keepsDates)) return false;
    return true;
  }
  const isLiteral = value.constructor === Object && !(Symbol.toStringTag in value);
  if (!isLiteral && (tagOf(value) !== 'Object' || isResource(value))) return false;
  for (const key in value) {
    if (!isPlainAt((value as Fields)[key], depth + 1, keepsDates)) return false;
  }
  return true;
}

/** Sockets, pools and agents lead to much of the process, and to its keys. */
function isResource(value: object): boolean {
  return (
    value instanceof Stream || (value instanceof EventEmitter && value.eventNames().length > 0)
  );
}

/** What is lost if the object is more than its fields. */
export function lossOfObject(value: Fields): Loss | undefined {
  // A response of axios has the request's headers and password.
  if (Array.isArray(value.transformRequest) && typeof value.transformRequest[0] === 'function') {
    return { kind: 'lost object', reason: 'the configuration of a request' };
  }
  const tag = tagOf(value);
  const isLive = isResource(value);
  if (tag === 'Object' && !isLive) return undefined;
  const keys = isLive || tag === 'Response' ? RESPONSE_FIELDS : Object.keys(value);
  const kept = keys.filter((key) => value[key] !== undefined && isPlain(value[key], false));
  return {
    kind: 'lost object',
    reason: `of the class ${tag === 'Object' ? value.constructor.name : tag}`,
    fields: kept.length > 0 ? Object.fromEntries(kept.map((key) => [key, value[key]])) : undefined,
  };
}

/** What is lost if reading a value has thrown this. */
export function lossOfThrown(thrown: unknown): Loss {
  try {
    return lossOf(thrown) ?? { kind: 'lost value', reason: `unreadable (${String(thrown)})` };
  } catch {
    return { kind: 'lost value', reason: 'unreadable' };
  }
}
