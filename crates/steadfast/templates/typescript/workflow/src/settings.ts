import { fileURLToPath } from 'node:url';
import { loadClientConnectConfig } from '@temporalio/envconfig';

// Reads TEMPORAL_ADDRESS, TEMPORAL_NAMESPACE, TEMPORAL_API_KEY and the variables for TLS.
const config = loadClientConnectConfig({ disableFile: true });
// A client leaves a silent node of a cluster after 4 seconds, not after 45. A worker has no such setting, and needs the load balancer.
// Temporal's own server refuses such frequent pings.
const channelArgs = { 'grpc.keepalive_time_ms': 2000, 'grpc.keepalive_timeout_ms': 2000 };

export const server = { ...config.connectionOptions, address: config.connectionOptions.address || '127.0.0.1:7233', channelArgs };
export const namespace = config.namespace;
export const taskQueue = 'greetings';
export const workflowsPath = fileURLToPath(new URL('workflows.js', import.meta.url));
