import { fileURLToPath } from 'node:url';
import { loadClientConnectConfig } from '@temporalio/envconfig';

// Reads STEADFAST_ADDRESS, STEADFAST_NAMESPACE, STEADFAST_API_KEY and the variables for TLS. Temporal's names come first.
const variables: Record<string, string> = {};
for (const [name, value] of Object.entries(process.env)) if (value) variables[name] = value;
for (const name of ['ADDRESS', 'NAMESPACE', 'API_KEY']) {
  const value = variables[`STEADFAST_${name}`];
  if (value) variables[`TEMPORAL_${name}`] ??= value;
}
const config = loadClientConnectConfig({ disableFile: true, overrideEnvVars: variables });
// A client leaves a silent node of a cluster after 4 seconds, not after 45. A worker has no such setting, and needs the load balancer.
// Temporal's own server refuses such frequent pings.
const channelArgs = { 'grpc.keepalive_time_ms': 2000, 'grpc.keepalive_timeout_ms': 2000 };

export const server = { ...config.connectionOptions, address: config.connectionOptions.address || '127.0.0.1:7233', channelArgs };
export const namespace = config.namespace;
export const taskQueue = 'greetings';
export const workflowsPath = fileURLToPath(new URL('workflows.js', import.meta.url));
