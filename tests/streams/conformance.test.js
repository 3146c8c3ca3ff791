// The conformance suite of Durable Streams, for Vitest. STREAMS_URL ends with `/named`.
import { runConformanceTests } from '@durable-streams/server-conformance-tests';
import { beforeEach } from 'vitest';

/** By path: until when a stream must live by this process's clock, and its time to live if it has one. */
const expiring = new Map();
const plainFetch = globalThis.fetch;

function noteExpiry(path, { method, headers }, sentAt) {
  const sent = new Headers(headers);
  const ttlMs = method === 'PUT' ? sent.get('Stream-TTL') * 1000 : expiring.get(path)?.ttlMs;
  if (method === 'DELETE') expiring.delete(path);
  else if (sent.has('Stream-Expires-At')) expiring.set(path, { deadline: Date.parse(sent.get('Stream-Expires-At')) });
  else if (ttlMs && method !== 'HEAD') expiring.set(path, { deadline: sentAt + ttlMs, ttlMs });
}

// A test only gets the 404 of an expiring stream after the stream's deadline. An earlier one is an error.
globalThis.fetch = async (url, request = {}) => {
  const path = new URL(url.url ?? url).pathname;
  const sentAt = Date.now();
  const response = await plainFetch(url, request);
  if (response.ok) noteExpiry(path, request, sentAt);
  if (response.status === 404 && Date.now() < expiring.get(path)?.deadline) throw new Error(`${path} has expired early`);
  return response;
};

// So a test of expiry that is surprised by a 404 has missed its time window. `--retry` applies to nothing else.
beforeEach(({ task }) => {
  if (task.result.retryCount > 0) process.stdout.write(`REPEATED ${task.name}: its request came after the stream's deadline\n`);
  const condition = ({ message }) => task.suite.name === 'TTL Expiration Behavior' && /^expected 404 to be 20[04]/.test(message);
  task.retry = { condition };
});

runConformanceTests({ baseUrl: process.env.STREAMS_URL });
