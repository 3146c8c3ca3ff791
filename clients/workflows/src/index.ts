export { type Client, type ClientOptions, type StartOptions, connect } from './client.js';
export type { ConnectionOptions } from './connection.js';
export * from './errors.js';
export type { Handle } from './handle.js';
export { type Worker, type WorkerOptions, serve } from './worker.js';
export * from './workflow.js';
