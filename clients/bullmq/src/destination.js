'use strict';
// Chooses the server and the namespace (docs/reference/client-variables.md). An empty variable counts as not set.

/** With one of these, the environment is a server's, for which STEADFAST_NAMESPACE lists the namespaces to create. */
const OF_SERVER = ['STEADFAST_IP', 'STEADFAST_CONFIG', 'STEADFAST_STORE', 'STEADFAST_DB_FILENAME', 'STEADFAST_IN_MEMORY'];

let hasWarned = false;

/**
 * A program may set STEADFAST_NAMESPACE only for its workflows, and have jobs in `default`. They must not lose their workers.
 * @param {boolean} usesSharedUrl Whether the URL comes from STEADFAST_URL.
 */
function sharedNamespace(usesSharedUrl) {
  const name = process.env.STEADFAST_NAMESPACE?.trim() || 'default';
  const isOfServer = name.includes(',') || OF_SERVER.some((variable) => process.env[variable]?.trim());
  if (name === 'default' || (usesSharedUrl && !isOfServer)) return name;
  if (!hasWarned) {
    hasWarned = true;
    process.emitWarning(
      `steadfast-bullmq uses the namespace default, although STEADFAST_NAMESPACE is ${name}. Set STEADFAST_JOBS_NAMESPACE to the namespace of the jobs.`,
    );
  }
  return 'default';
}

/** @param {{ url?: string, namespace?: string }} options */
function destination({ url, namespace }) {
  const ownUrl = url ?? (process.env.STEADFAST_JOBS_URL || undefined);
  const sharedUrl = process.env.STEADFAST_URL?.trim();
  return {
    url: ownUrl ?? (sharedUrl || 'http://127.0.0.1:7243'),
    namespace: namespace ?? (process.env.STEADFAST_JOBS_NAMESPACE || sharedNamespace(!ownUrl && Boolean(sharedUrl))),
  };
}

module.exports = { destination };
