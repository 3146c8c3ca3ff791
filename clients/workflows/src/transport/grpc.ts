// gRPC on top of HTTP/2: headers, frames, statuses and a plain unary call.

import type { ClientHttp2Session, IncomingHttpHeaders, OutgoingHttpHeaders } from 'node:http2';
import { unescape } from 'node:querystring';
import { ServerError } from '../errors.js';
import { SDK_NAME } from '../wire/failures.js';
import { denial } from '../wire/rpcs.js';
import type { Wire } from '../wire/protobuf.js';

/** A byte that says "not compressed", and the size. */
const FRAME_HEADER = 5;
const CODES = [
  'OK',
  'CANCELLED',
  'UNKNOWN',
  'INVALID_ARGUMENT',
  'DEADLINE_EXCEEDED',
  'NOT_FOUND',
  'ALREADY_EXISTS',
  'PERMISSION_DENIED',
  'RESOURCE_EXHAUSTED',
  'FAILED_PRECONDITION',
  'ABORTED',
  'OUT_OF_RANGE',
  'UNIMPLEMENTED',
  'INTERNAL',
  'UNAVAILABLE',
  'DATA_LOSS',
  'UNAUTHENTICATED',
];

export interface Call {
  readonly service: string;
  readonly method: string;
  readonly message: Wire;
  readonly timeout: number;
  readonly authorization?: string;
  readonly signal?: AbortSignal;
  /** The answer may be a whole page of a history. */
  readonly isBulk: boolean;
}

export function toHeaders(path: string, authorization?: string): OutgoingHttpHeaders {
  const headers: OutgoingHttpHeaders = {
    ':method': 'POST',
    ':path': path,
    'content-type': 'application/grpc',
    te: 'trailers',
    'client-name': SDK_NAME,
  };
  if (authorization) headers.authorization = authorization;
  return headers;
}

export function toFrame(message: Wire): Wire {
  const size = message.length;
  const header = String.fromCharCode(
    0,
    size >>> 24,
    (size >>> 16) & 255,
    (size >>> 8) & 255,
    size & 255,
  );
  return header + message;
}

/** Finds the messages in the chunks of a stream. */
export class FrameReader {
  #chunks: Buffer[] = [];
  #size = 0;
  #needed = FRAME_HEADER;

  /** Returns the messages that this chunk completes. */
  push(chunk: Buffer): Buffer[] {
    this.#chunks.push(chunk);
    this.#size += chunk.length;
    if (this.#size < this.#needed) return [];
    const buffer = this.#chunks.length === 1 ? chunk : Buffer.concat(this.#chunks);
    const messages: Buffer[] = [];
    let at = 0;
    for (;;) {
      this.#size = buffer.length - at;
      this.#needed = FRAME_HEADER + (this.#size < FRAME_HEADER ? 0 : buffer.readUInt32BE(at + 1));
      if (this.#size < this.#needed) break;
      // A copy, so that a payload that a run keeps does not keep all of the socket's buffer.
      messages.push(Buffer.from(buffer.subarray(at + FRAME_HEADER, at + this.#needed)));
      at += this.#needed;
    }
    this.#chunks = this.#size > 0 ? [buffer.subarray(at)] : [];
    return messages;
  }
}

/** Makes a call on an HTTP/2 stream of its own, and returns the message of the answer. */
export function callUnary(session: ClientHttp2Session, call: Call): Promise<Buffer> {
  const { signal } = call;
  const headers = toHeaders(`/${call.service}/${call.method}`, call.authorization);
  if (call.timeout < Infinity) headers['grpc-timeout'] = `${call.timeout}m`;
  return new Promise((resolve, reject) => {
    const stream = session.request(headers);
    const chunks: Buffer[] = [];
    const cancel = (): void => void stream.destroy(new Error('the call is aborted'));
    const takeStatus = (fields: IncomingHttpHeaders): void => {
      const error = refusalIn(fields);
      if (error) reject(error);
      else if (fields['grpc-status'] === '0') isComplete = true;
    };
    let isComplete = false;
    signal?.addEventListener('abort', cancel);
    stream.on('response', takeStatus).on('trailers', takeStatus).on('error', reject);
    stream.on('data', (chunk: Buffer) => chunks.push(chunk));
    stream.on('close', () => {
      signal?.removeEventListener('abort', cancel);
      if (isComplete) resolve(Buffer.concat(chunks).subarray(FRAME_HEADER));
      else reject(new Error('the connection has closed'));
    });
    stream.end(Buffer.from(toFrame(call.message), 'latin1'));
  });
}

function refusalIn(fields: IncomingHttpHeaders): ServerError | undefined {
  const { 'grpc-status': code, 'content-type': type, ':status': status } = fields;
  if (code === '0') return undefined;
  if (code !== undefined) {
    const text = unescape(String(fields['grpc-message'] ?? ''));
    const details = Buffer.from(String(fields['grpc-status-details-bin'] ?? ''), 'base64');
    return toRefusal(Number(code), text, details);
  }
  if (status === undefined || type?.startsWith('application/grpc')) return undefined;
  // A load balancer answers like this while it has no node.
  if (Number(status) >= 500 || Number(status) === 429) {
    return new ServerError('UNAVAILABLE', `a proxy has answered with the HTTP status ${status}`);
  }
  return new ServerError(
    'UNIMPLEMENTED',
    `the answer has the HTTP status ${status}, and is not gRPC; ` +
      "the address must name the server's gRPC port",
  );
}

export function toRefusal(number: number, text: string, details?: Buffer): ServerError {
  const code = CODES[number] ?? 'UNKNOWN';
  if (code !== 'PERMISSION_DENIED' || !details) return new ServerError(code, text);
  const reason = denial.decode(details).details?.value?.reason;
  // On a worker's connection, the text has the reason already.
  return new ServerError(code, reason && !text.includes(reason) ? `${text} ${reason}` : text);
}
