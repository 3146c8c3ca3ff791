// Values as a history has them. The encodings are those of Temporal's SDKs.

import { PayloadError } from './errors.js';
import { toFailure } from './failures.js';
import type { Payload } from './messages.js';

const JSON_PLAIN = { encoding: Buffer.from('json/plain') };
const BINARY = { encoding: Buffer.from('binary/plain') };
const NOTHING = { encoding: Buffer.from('binary/null') };
/** The most that a payload takes besides its data. */
const OVERHEAD = 48;

/** `what` names the values in an error. */
export function pack(values: readonly unknown[], what: string, bytesMax = Infinity): Payload[] {
  let payloads: Payload[];
  try {
    payloads = [...values].map(toPayload);
  } catch (error) {
    throw new PayloadError(`${what} cannot be stored as JSON: ${toFailure(error).message}`);
  }
  const size = sizeOf(payloads);
  if (size > bytesMax) {
    throw new PayloadError(`${what} has ${size} bytes, and ${bytesMax} fit; store it elsewhere and pass its key, or raise the server's limit.blobSize.error`);
  }
  return payloads;
}

export function sizeOf(payloads: readonly Payload[] = []): number {
  return payloads.reduce((sum, payload) => sum + (payload.data?.length ?? 0) + OVERHEAD, 0);
}

function toPayload(value: unknown): Payload {
  if (value === undefined) return { metadata: NOTHING };
  if (value instanceof Uint8Array) return { metadata: BINARY, data: Buffer.from(value) };
  return jsonPayload(value, refuseLoss);
}

export function jsonPayload(value: unknown, replacer?: typeof refuseLoss): Payload {
  return { metadata: JSON_PLAIN, data: Buffer.from(JSON.stringify(value, replacer)) };
}

/** JSON.stringify would turn these values into null or {}, or leave them out. */
function refuseLoss(this: Record<string, unknown>, key: string, value: unknown): unknown {
  const kind = lostKind(value, this[key]);
  if (kind) throw new TypeError(`${key ? `its field "${key}"` : 'it'} is ${kind}`);
  return value;
}

function lostKind(value: unknown, beforeToJson: unknown): string | undefined {
  if (beforeToJson instanceof Uint8Array) return 'binary data';
  if (beforeToJson instanceof Date && value === null) return 'an invalid Date';
  if (typeof value === 'number') return Number.isFinite(value) ? undefined : String(value);
  if (typeof value === 'function' || typeof value === 'symbol' || typeof value === 'bigint') return `a ${typeof value}`;
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return undefined;
  const tag = Object.prototype.toString.call(value).slice('[object '.length, -1);
  return tag === 'Object' ? undefined : `of the class ${tag}`;
}

export function unpack(payloads: readonly Payload[] = [], what: string): unknown[] {
  return payloads.map(({ metadata, data = Buffer.alloc(0) }) => {
    const encoding = metadata?.encoding?.toString();
    if (encoding === 'binary/null') return undefined;
    if (encoding === 'binary/plain') return Buffer.from(data);
    if (encoding !== 'json/plain' && encoding !== 'json/protobuf') {
      throw new PayloadError(`${what} has the encoding "${encoding}"; this SDK reads JSON and bytes, and has no codecs`);
    }
    try {
      return JSON.parse(data.toString());
    } catch (error) {
      throw new PayloadError(`${what} is not valid JSON`, { cause: error });
    }
  });
}
