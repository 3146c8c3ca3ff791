// The HTTP server of the tests' app.
import { subscribe } from 'node:diagnostics_channel';
import { once } from 'node:events';
import { createServer } from 'node:http';

export async function listen(port, handle) {
  await once(createServer(withStatus(handle)).listen(port, '127.0.0.1'), 'listening');
  // Node 20 compiles its HTTP parser during the first fetch. A fetch whose connection closes
  // meanwhile never ends, so the first one must not be a checkpoint to a node that gets killed.
  await fetch(`http://127.0.0.1:${port}/under-way`);
}

/** Adds the path /under-way, which lists the server's open calls and the app's own open requests. */
function withStatus(handle) {
  const underWay = new Map();
  subscribe('undici:request:create', ({ request }) => underWay.set(request, `not sent: ${request.path}`));
  subscribe('undici:client:sendHeaders', ({ request }) => underWay.set(request, `not answered: ${request.path}`));
  subscribe('undici:request:headers', ({ request }) => underWay.delete(request));
  subscribe('undici:request:error', ({ request }) => underWay.delete(request));
  return (request, response) => {
    if (request.url === '/under-way') return response.end([...underWay.values()].join('\n'));
    underWay.set(request, `call of the run ${request.headers['x-run-id']}`);
    response.on('close', () => underWay.delete(request));
    return handle(request, response);
  };
}
