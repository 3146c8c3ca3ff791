// A server with settings of its own. Import the other modules after it has started: they read its addresses from the
// environment.

import { startServer as start } from '../../shared/node/index.js';

export { binary } from '../../shared/node/index.js';

/// Starts a server on free ports, and returns a function that ends it.
export async function startServer(...options) {
  const server = await start(options);
  process.env.STEADFAST_UI = server.ui;
  process.env.STEADFAST_ADDRESS = server.address;
  process.env.STEADFAST_HTTP_ADDRESS = server.url.replace('http://', '');
  return () => server.stop();
}
