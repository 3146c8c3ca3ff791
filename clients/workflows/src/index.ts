export {
  type Client,
  type ClientOptions,
  type SignalWithStartOptions,
  connect,
} from './client/client.js';
export type { ScheduleOptions } from './client/schedule.js';
export type { SearchAttributes, StartOptions } from './client/start.js';
export type { ConnectionOptions } from './transport/connection.js';
export * from './errors.js';
export type { Handle } from './client/handle.js';
export type { RunStatus } from './client/status.js';
export type { ActivityInfo } from './run/scope.js';
export { activityInfo } from './worker/activities.js';
export { type Worker, type WorkerOptions, serve } from './worker/worker.js';
export * from './workflow.js';
