// The entry steadfast-workflows/testing.

export type { History } from './testing/history.js';
export { replay } from './testing/replay.js';
export { type TestServer, type TestServerOptions, startTestServer } from './testing/server.js';
