/**
 * The app's web server. It serves the page, turns what a person does into signals, and hands out tokens for the stream. It has no
 * state, and no answer passes through it. Whoever knows the id of a chat may use it; an app with users would check them here.
 */
import { once } from 'node:events';
import { readFile } from 'node:fs/promises';
import { createServer, type IncomingMessage } from 'node:http';
import type { AddressInfo } from 'node:net';
import { Client, Connection, WorkflowExecutionAlreadyStartedError, WorkflowNotFoundError } from '@temporalio/client';
import { streamName, TASK_QUEUE } from './chat.js';
import type { Server } from './settings.js';
import { ask, chat, decide } from './worker/workflow.js';

const BODY_MAX = 100_000;
const FILES = new Map([
  ['/', ['../public/index.html', 'text/html']],
  ['/style.css', ['../public/style.css', 'text/css']],
  ['/page.js', ['browser/page.js', 'text/javascript']],
  ['/transcript.js', ['browser/transcript.js', 'text/javascript']],
]);

type Answer = [status: number, body: string, type?: string];

/** Returns the address of the page. */
export async function serve(server: Server, port: number): Promise<string> {
  const client = new Client({ connection: Connection.lazy({ address: server.address }), namespace: server.namespace });
  const web = createServer(async (request, response) => {
    const [status, body, type = 'text/plain'] = await route(server, client, request).catch(failure);
    response.writeHead(status, { 'content-type': `${type}; charset=utf-8` }).end(body);
  });
  await once(web.listen(port, '127.0.0.1'), 'listening').catch((error: Error) => {
    throw new Error(`the chat cannot listen on port ${port}; choose another one with --port (${error.message})`);
  });
  return `http://127.0.0.1:${(web.address() as AddressInfo).port}`;
}

async function route(server: Server, client: Client, request: IncomingMessage): Promise<Answer> {
  // Other web sites must not spend the model's key. They cannot send JSON, unless they point a name of theirs to this machine.
  if (!/^(127\.0\.0\.1|localhost)(:\d+)?$/.test(request.headers.host ?? '')) return [403, 'Open the chat at 127.0.0.1.'];
  const path = request.url?.split('?')[0] ?? '';
  const file = FILES.get(path);
  if (file) return [200, await readFile(new URL(file[0], import.meta.url), 'utf8'), file[1]];
  const [, workflowId, action] = /^\/(chat-[\w-]{1,64})\/(\w+)$/.exec(path) ?? [];
  if (!workflowId || request.method !== 'POST') return [404, 'There is no such page.'];
  if (request.headers['content-type'] !== 'application/json') return [415, 'The body must be JSON.'];
  if (!(Number(request.headers['content-length']) <= BODY_MAX)) return [413, `The body may have ${BODY_MAX} bytes.`];

  const { id, text, approved, part } = JSON.parse(Buffer.concat(await request.toArray()).toString()) ?? {};
  if (action === 'token') return [200, await streamUrl(server, workflowId, streamName(Number(part) || 0))];
  if (action === 'ask' && typeof id === 'string' && typeof text === 'string' && text.trim()) {
    const start = { workflowId, taskQueue: TASK_QUEUE, workflowIdReusePolicy: 'REJECT_DUPLICATE' } as const;
    await client.workflow.signalWithStart(chat, { ...start, args: [], signal: ask, signalArgs: [{ id, text }] });
  } else if (action === 'decide' && typeof id === 'string' && typeof approved === 'boolean') {
    await client.workflow.getHandle(workflowId).signal(decide, { id, approved });
  } else {
    return [400, 'Send {"id", "text"} to ask, or {"id", "approved"} to decide.'];
  }
  return [204, ''];
}

/** An address with which a browser reads this one stream from Steadfast, for ten minutes. */
async function streamUrl({ httpAddress, namespace }: Server, workflowId: string, name: string): Promise<string> {
  const response = await fetch(`http://${httpAddress}/api/v1/namespaces/${encodeURIComponent(namespace)}/stream-tokens`, {
    method: 'POST',
    body: JSON.stringify({ stream: { workflowId, name }, ttl: '600s' }),
    signal: AbortSignal.timeout(10_000),
  });
  if (!response.ok) throw new Error(await response.text());
  const { path } = await response.json();
  return `http://${httpAddress}${path}`;
}

/** After a 503, the page tries again. */
function failure(error: Error): Answer {
  if (error instanceof SyntaxError) return [400, 'The body must be JSON.'];
  const hasEnded = error instanceof WorkflowExecutionAlreadyStartedError || error instanceof WorkflowNotFoundError;
  return hasEnded ? [410, 'This chat has ended.'] : [503, `Steadfast does not answer: ${error.message}`];
}
