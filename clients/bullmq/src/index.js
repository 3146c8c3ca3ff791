'use strict';
const { Backend } = require('./backend');
const { inBatches } = require('./batches');
const { Connection } = require('./connection');

/** See index.d.ts. */
function steadfast({
  url = process.env.STEADFAST_JOBS_URL ?? 'http://127.0.0.1:7243',
  namespace = process.env.STEADFAST_JOBS_NAMESPACE ?? 'default',
  apiKey = process.env.STEADFAST_API_KEY,
  tls,
  timeoutMs = 30_000,
} = {}) {
  const connection = new Connection({ url, namespace, apiKey, tls, timeoutMs });
  return (name, options, { withBlockingConnection = false } = {}) => {
    const backend = new Backend(connection, name, options);
    backend.open({ isWorker: withBlockingConnection });
    return backend;
  };
}

module.exports = { inBatches, steadfast };
