// Values as a history has them. The encodings are those of Temporal's SDKs.

import { types } from 'node:util';
import { PayloadError } from '../errors.js';
import { decode } from '../values/decode.js';
import { type Encoded, encode, encodeLoss } from '../values/encode.js';
import type { Payload } from './messages.js';

const JSON_PLAIN = { encoding: Buffer.from('json/plain') };
const BINARY = { encoding: Buffer.from('binary/plain') };
const NOTHING = { encoding: Buffer.from('binary/null') };
/** The key of the metadata that says what the JSON lacks. Other SDKs ignore it. */
const ANNOTATIONS = 'steadfast-annotations';
/** The most that a payload takes besides its data, and the annotations besides their text. */
const OVERHEAD = 48;

/** Refuses values of which a part would be lost. `what` names them in the error. */
export function pack(values: readonly unknown[], what: string, bytesMax = Infinity): Payload[] {
  const payloads = Array.from(
    values,
    (value) => rawPayload(value) ?? toPayload(encodeWhole(value, what)),
  );
  return checkSize(payloads, what, bytesMax);
}

export function encodeWhole(value: unknown, what: string): Encoded {
  const encoded = encode(value);
  if (encoded.firstLoss) {
    throw new PayloadError(`${what} cannot be stored as JSON: ${encoded.firstLoss}`);
  }
  return encoded;
}

/**
 * For the result of work that is done. A part that cannot be stored throws only where it is used.
 */
export function packResult(value: unknown, what: string, bytesMax: number): Payload[] {
  const raw = rawPayload(value);
  if (raw) return checkSize([raw], what, bytesMax);
  const encoded = encode(value);
  const payloads = [toPayload(encoded)];
  if (!encoded.firstLoss) return checkSize(payloads, what, bytesMax);
  // This is a library's object and not mere data, so the code may have returned it by accident.
  const size = sizeOf(payloads);
  if (size <= bytesMax) return payloads;
  const reason = `too large (it has ${size} bytes, and ${bytesMax} fit)`;
  return [toPayload(encodeLoss({ kind: 'lost object', reason }))];
}

function checkSize(payloads: Payload[], what: string, bytesMax: number): Payload[] {
  const size = sizeOf(payloads);
  if (size <= bytesMax) return payloads;
  throw new PayloadError(
    `${what} has ${size} bytes, and ${bytesMax} fit; ` +
      "store it elsewhere and pass its key, or raise the server's limit.blobSize.error",
  );
}

export function sizeOf(payloads: readonly Payload[] = []): number {
  let size = 0;
  for (const { data, metadata } of payloads) {
    size += (data?.length ?? 0) + OVERHEAD;
    const annotations = metadata?.[ANNOTATIONS];
    if (annotations) size += annotations.length + OVERHEAD;
  }
  return size;
}

function rawPayload(value: unknown): Payload | undefined {
  if (value === undefined) return { metadata: NOTHING };
  return types.isUint8Array(value) ? { metadata: BINARY, data: Buffer.from(value) } : undefined;
}

function toPayload({ json, annotations }: Encoded): Payload {
  const data = Buffer.from(json);
  if (annotations.length === 0) return { metadata: JSON_PLAIN, data };
  return {
    metadata: { ...JSON_PLAIN, [ANNOTATIONS]: Buffer.from(JSON.stringify(annotations)) },
    data,
  };
}

/** For the SDK's own values, which are plain. */
export function jsonPayload(value: unknown): Payload {
  return { metadata: JSON_PLAIN, data: Buffer.from(JSON.stringify(value)) };
}

export function unpack(payloads: readonly Payload[] = [], what: string): unknown[] {
  return payloads.map((payload) => fromPayload(payload, what));
}

function fromPayload({ metadata, data = Buffer.alloc(0) }: Payload, what: string): unknown {
  const encoding = metadata?.encoding?.toString();
  if (encoding === 'binary/null') return undefined;
  if (encoding === 'binary/plain') return Buffer.from(data);
  if (encoding !== 'json/plain' && encoding !== 'json/protobuf') {
    throw new PayloadError(
      `${what} has the encoding "${encoding}"; this SDK reads JSON and bytes, and has no codecs`,
    );
  }
  const annotations = metadata?.[ANNOTATIONS];
  try {
    const json: unknown = JSON.parse(data.toString());
    return annotations ? decode(json, JSON.parse(annotations.toString()), what) : json;
  } catch (error) {
    const problem = annotations
      ? `cannot be read: ${(error as Error).message}`
      : 'is not valid JSON';
    throw new PayloadError(`${what} ${problem}`, { cause: error });
  }
}
