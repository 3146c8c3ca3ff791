// Reads a history from JSON, into the events that a worker would get from the server.

import { isDeepStrictEqual, types } from 'node:util';
import { ALREADY_EXISTS } from '../run/calls/child.js';
import type { HistoryEvent, Payload } from '../wire/messages.js';
import { jsonPayload } from '../wire/payloads.js';

/** A history in the JSON of `temporal workflow show --output json`. */
export interface History {
  events: { eventId: string; eventType: string; eventTime: string; [field: string]: unknown }[];
}

type Fields = Record<string, unknown>;

const EXPECTED = 'replay takes the content that "temporal workflow show --output json" writes';
const PAYLOAD_LISTS = /^(input|result|details|lastCompletionResult|lastHeartbeatDetails)$/;
/** The short form of the HTTP API writes both values alike. This reads as `undefined`. */
const NULL_OR_UNDEFINED: Payload = { metadata: { encoding: Buffer.from('binary/null') } };

/** Takes JSON as text, as bytes, or parsed. */
export function readHistory(input: unknown): HistoryEvent[] {
  const isText = typeof input === 'string' || types.isUint8Array(input);
  const events = eventsIn(isText ? parse(input) : input).map(readFields) as HistoryEvent[];
  if (!events[0]?.workflowExecutionStarted) {
    throw new TypeError(`the history does not begin with the start of a workflow; ${EXPECTED}`);
  }
  const gap = events.findIndex((event, index) => event.eventId !== index + 1);
  if (gap >= 0) throw new TypeError(`the history lacks event ${gap + 1}`);
  return events;
}

/** The events with `null` wherever their JSON may have meant it, if there is such a place. */
export function withNulls(events: HistoryEvent[]): HistoryEvent[] | undefined {
  const copy = (value: unknown): unknown => {
    if (value === NULL_OR_UNDEFINED) return jsonPayload(null);
    if (Array.isArray(value)) return value.map(copy);
    return isObject(value) && !Buffer.isBuffer(value) ? mapValues(value, copy) : value;
  };
  const copied = copy(events) as HistoryEvent[];
  return isDeepStrictEqual(copied, events) ? undefined : copied;
}

function parse(input: string | Uint8Array): unknown {
  const text = typeof input === 'string' ? mendUtf16(input) : decode(Buffer.from(input));
  try {
    return JSON.parse(text.replace(/^\uFEFF/, ''));
  } catch (error) {
    const message = `the history is not JSON (${(error as Error).message}); ${EXPECTED}`;
    throw new TypeError(message, { cause: error });
  }
}

/** Windows PowerShell writes UTF-16 when it redirects a command's output. */
function decode(bytes: Buffer): string {
  if (bytes[0] === 0xff || bytes[1] === 0) return bytes.toString('utf16le');
  const isBigEndian = (bytes[0] === 0xfe || bytes[0] === 0) && bytes.length % 2 === 0;
  return isBigEndian ? bytes.swap16().toString('utf16le') : bytes.toString();
}

/** UTF-16 that was read as UTF-8 is still whole if it has only ASCII. */
function mendUtf16(text: string): string {
  if (!text.includes('\0')) return text;
  const content = text.replace(/^\uFFFD{2}/, '');
  if (Buffer.byteLength(content) === content.length) return decode(Buffer.from(content));
  throw new TypeError('the history is UTF-16, but was read as UTF-8; pass the bytes of the file');
}

function eventsIn(json: unknown): Fields[] {
  if (Array.isArray(json) && json.every(isObject)) return json;
  if (types.isPromise(json)) throw new TypeError('the history is a promise; await it first');
  if (!isObject(json)) throw new TypeError(`the history has no list of events; ${EXPECTED}`);
  if (json.nextPageToken) {
    throw new TypeError('the history has a nextPageToken; pass the events of all its pages');
  }
  return eventsIn(json.history ?? json.events);
}

function readFields(json: Fields): Fields {
  const present = Object.entries(json).filter(([, value]) => value !== null);
  return Object.fromEntries(
    present.map(([name, value]) => [
      name.replace(/EventAttributes$/, ''),
      readField(name, value, json),
    ]),
  );
}

/** The API names its fields so regularly that a name tells the type. */
function readField(name: string, value: unknown, parent: Fields): unknown {
  if (typeof value === 'string') return readText(name, value);
  if (!isObject(value)) return value;
  if (name === 'details' && 'markerName' in parent) return mapValues(value, readPayloads);
  if (name === 'fields' || name === 'indexedFields') return mapValues(value, readPayload);
  if (name === 'userMetadata') return mapValues(value, readPayload);
  if (PAYLOAD_LISTS.test(name)) return readPayloads(value);
  return Array.isArray(value) ? value : readFields(value);
}

function readText(name: string, text: string): string | number {
  if (/(eventId|Bytes)$/i.test(name)) return Number(text);
  // This is the only value of an enumeration that a replay reads.
  if (name === 'cause' && /WORKFLOW_?ALREADY_?EXISTS$/i.test(text)) return ALREADY_EXISTS;
  if (name.endsWith('Time')) return Date.parse(text);
  if (/(Timeout|Interval|Delay|Backoff)$/.test(name)) return Number(text.replace(/s$/, 'e3'));
  return text;
}

/** The HTTP API writes a list that has only JSON as an array of the values. */
function readPayloads(json: unknown): Payload[] {
  if (Array.isArray(json)) return json.map(readShortPayload);
  return isObject(json) && Array.isArray(json.payloads) ? json.payloads.map(readPayload) : [];
}

function readShortPayload(json: unknown): Payload {
  const isEmpty = readPayload(json).metadata?.encoding?.toString() === 'binary/null';
  return isEmpty ? NULL_OR_UNDEFINED : jsonPayload(json);
}

function readPayload(json: unknown): Payload {
  const isLongForm = isObject(json) && isObject(json.metadata) && 'encoding' in json.metadata;
  if (!isLongForm) return jsonPayload(json);
  const fromBase64 = (text: unknown): Buffer => Buffer.from(String(text ?? ''), 'base64');
  return { metadata: mapValues(json.metadata as Fields, fromBase64), data: fromBase64(json.data) };
}

function mapValues<T>(fields: Fields, read: (value: unknown) => T): Record<string, T> {
  return Object.fromEntries(Object.entries(fields).map(([key, value]) => [key, read(value)]));
}

function isObject(value: unknown): value is Fields {
  return typeof value === 'object' && value !== null;
}
