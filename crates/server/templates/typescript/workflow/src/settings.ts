import { fileURLToPath } from 'node:url';
import { loadClientConnectConfig } from '@temporalio/envconfig';

// Reads TEMPORAL_ADDRESS, TEMPORAL_NAMESPACE, TEMPORAL_API_KEY and the variables for TLS.
const config = loadClientConnectConfig({ disableFile: true });

export const server = { ...config.connectionOptions, address: config.connectionOptions.address || '127.0.0.1:7233' };
export const namespace = config.namespace;
export const taskQueue = 'greetings';
export const workflowsPath = fileURLToPath(new URL('workflows.js', import.meta.url));
