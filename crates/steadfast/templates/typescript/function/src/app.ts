import { once } from 'node:events';
import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { serve } from 'inngest/node';
import { inngest } from './client.js';
import { greet } from './functions.js';

/** Serves the functions, and registers them. Port 0 is any free port. */
export async function startApp(port: number): Promise<Server> {
  const app = createServer(serve({ client: inngest, functions: [greet] }));
  await once(app.listen(port, '127.0.0.1'), 'listening');
  const url = `http://127.0.0.1:${(app.address() as AddressInfo).port}/api/inngest`;
  const response = await fetch(url, { method: 'PUT' });
  if (!response.ok) throw new Error(`the app cannot register: ${await response.text()}`);
  console.log(`The app is ready at ${url}`);
  return app;
}
