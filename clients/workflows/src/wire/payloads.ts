// Values as a history has them. The encodings are those of Temporal's SDKs.

import { types } from 'node:util';
import { PayloadError } from '../errors.js';
import type { Annotation } from '../values/annotations.js';
import { decode } from '../values/decode.js';
import { type Encoded, encode, encodeLoss } from '../values/encode.js';
import { JSON_PLAIN, type Payload } from './messages.js';

const BINARY = { encoding: Buffer.from('binary/plain') };
const NOTHING = { encoding: Buffer.from('binary/null') };
/** The key of the metadata that says what the JSON lacks. Other SDKs ignore it. */
const ANNOTATIONS = 'steadfast-annotations';
/** The same for what only edition 2 keeps. Edition 1 ignores it, also in earlier versions. */
const ADDITIONS = 'steadfast-annotations-2';
/** The most that a payload takes besides its data, and the annotations besides their text. */
const OVERHEAD = 48;

/** Refuses values of which a part would be lost. `what` names them in the error. */
export function pack(
  values: readonly unknown[],
  what: string,
  bytesMax = Infinity,
  keepsDates = true,
): Payload[] {
  const payloads = Array.from(
    values,
    (value) => rawPayload(value) ?? toPayload(encodeWhole(value, what, keepsDates)),
  );
  return checkSize(payloads, what, bytesMax);
}

export function encodeWhole(value: unknown, what: string, keepsDates = false): Encoded {
  const encoded = encode(value, keepsDates);
  if (encoded.firstLoss) {
    throw new PayloadError(`${what} cannot be stored as JSON: ${encoded.firstLoss}`);
  }
  return encoded;
}

/**
 * For the result of work that is done. A part that cannot be stored throws only where it is used.
 */
export function packResult(
  value: unknown,
  what: string,
  bytesMax: number,
  keepsDates: boolean,
): Payload[] {
  const raw = rawPayload(value);
  if (raw) return checkSize([raw], what, bytesMax);
  const encoded = encode(value, keepsDates);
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
    const [annotations, additions] = [metadata?.[ANNOTATIONS], metadata?.[ADDITIONS]];
    if (annotations) size += annotations.length + OVERHEAD;
    if (additions) size += additions.length + OVERHEAD;
  }
  return size;
}

function rawPayload(value: unknown): Payload | undefined {
  if (value === undefined) return { metadata: NOTHING };
  return types.isUint8Array(value) ? { metadata: BINARY, data: Buffer.from(value) } : undefined;
}

function toPayload({ json, annotations, additions = [] }: Encoded): Payload {
  const data = Buffer.from(json);
  if (annotations.length + additions.length === 0) return { metadata: JSON_PLAIN, data };
  const metadata: Payload['metadata'] = { ...JSON_PLAIN };
  if (annotations.length > 0) metadata[ANNOTATIONS] = Buffer.from(JSON.stringify(annotations));
  if (additions.length > 0) metadata[ADDITIONS] = Buffer.from(JSON.stringify(additions));
  return { metadata, data };
}

/** For the SDK's own values, which are plain. */
export function jsonPayload(value: unknown): Payload {
  return { metadata: JSON_PLAIN, data: Buffer.from(JSON.stringify(value)) };
}

export function unpack(
  payloads: readonly Payload[] = [],
  what: string,
  keepsDates = true,
): unknown[] {
  return payloads.map((payload) => fromPayload(payload, what, keepsDates));
}

function fromPayload(
  { metadata, data = Buffer.alloc(0) }: Payload,
  what: string,
  keepsDates: boolean,
): unknown {
  const encoding = metadata === JSON_PLAIN ? 'json/plain' : metadata?.encoding?.toString();
  if (encoding === 'binary/null') return undefined;
  if (encoding === 'binary/plain') return Buffer.from(data);
  if (encoding !== 'json/plain' && encoding !== 'json/protobuf') {
    throw new PayloadError(
      `${what} has the encoding "${encoding}"; this SDK reads JSON and bytes, and has no codecs`,
    );
  }
  const [annotations, additions] = [
    metadata?.[ANNOTATIONS],
    keepsDates ? metadata?.[ADDITIONS] : undefined,
  ];
  const listOf = (list?: Buffer): Annotation[] => (list ? JSON.parse(list.toString()) : []);
  try {
    const json: unknown = JSON.parse(data.toString());
    if (!annotations && !additions) return json;
    return decode(json, [...listOf(additions), ...listOf(annotations)], what);
  } catch (error) {
    const problem =
      (annotations ?? additions)
        ? `cannot be read: ${(error as Error).message}`
        : 'is not valid JSON';
    throw new PayloadError(`${what} ${problem}`, { cause: error });
  }
}
