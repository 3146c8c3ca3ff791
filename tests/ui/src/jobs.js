// Jobs in the states that a test needs.

import assert from 'node:assert/strict';

const HTTP = process.env.STEADFAST_HTTP_ADDRESS ?? '127.0.0.1:7243';

/// The operations of a queue. Their arguments are an object, or JSON as text.
export function queueOf(space, name) {
  async function call(operation, args = {}) {
    const body = typeof args === 'string' ? args : JSON.stringify(args);
    const reply = await fetch(`http://${HTTP}/jobs/v1/${space.namespace}/${encodeURIComponent(name)}/${operation}`, { method: 'POST', body });
    assert.ok(reply.ok, operation);
    return reply.json();
  }

  /// Adds a job, takes it, and makes one report. Returns its id.
  async function work(operation, args, job = {}) {
    const { id } = await call('add', job);
    await call('take', { token: 't', lockMs: 3_600_000 });
    await call(operation, { id, ...args });
    return id;
  }
  return { call, work, path: (...parts) => space.path('job-queues', name, ...parts) };
}
