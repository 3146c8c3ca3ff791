/** A model behind any API that is compatible with OpenAI's Chat Completions. */
import type { Endpoint } from '../settings.js';
import { type Message, type Model, ModelError, type Reply, type ToolCall } from './model.js';
import { TOOLS } from './tools.js';

interface ToolCallPiece {
  index?: number;
  id?: string;
  function?: { name?: string; arguments?: string };
}

/** The data of one server-sent event. */
interface Chunk {
  choices?: { delta?: { content?: string | null; tool_calls?: ToolCallPiece[] | null }; finish_reason?: string | null }[];
  error?: unknown;
}

const HINTS: Record<number, string> = {
  401: ' Check the key in MODEL_API_KEY.',
  403: ' Check the key in MODEL_API_KEY.',
  404: ' Check --model-url, which often ends with /v1, and --model.',
};

export function endpointModel(endpoint: Endpoint): Model {
  return async (messages, onText, signal) => {
    let content = '';
    const calls: ToolCall[] = [];
    for await (const chunk of chunks(endpoint, await send(endpoint, messages, signal))) {
      const { content: text, tool_calls: pieces } = chunk.choices?.[0]?.delta ?? {};
      if (typeof text === 'string' && text) {
        content += text;
        await onText(text);
      }
      for (const piece of pieces ?? []) addPiece(calls, piece);
    }
    const reply: Reply = { role: 'assistant', content };
    if (calls.length) reply.tool_calls = calls.filter(Boolean);
    else if (!content) throw failure(endpoint, 'has answered with neither text nor a call of a tool.');
    return reply;
  };
}

async function send(endpoint: Endpoint, messages: Message[], signal: AbortSignal): Promise<Response> {
  const { url, model, key } = endpoint;
  const tools = Object.entries(TOOLS).map(([name, { description, parameters }]) => ({ type: 'function', function: { name, description, parameters } }));
  const headers = { 'content-type': 'application/json', ...(key && { authorization: `Bearer ${key}` }) };
  const body = JSON.stringify({ model, messages, tools, stream: true });
  const response = await fetch(url, { method: 'POST', headers, body, signal }).catch((error: unknown) => {
    throw failure(endpoint, `cannot be reached: ${cause(error)}. Check --model-url.`, true);
  });
  const { ok, status } = response;
  if (ok && response.headers.get('content-type')?.includes('text/event-stream')) return response;
  const text = excerpt(endpoint, await response.text().catch(cause));
  if (ok) throw failure(endpoint, `has not answered with server-sent events, but with ${text}. Check --model-url.`);
  throw failure(endpoint, `has answered ${status}: ${text}.${HINTS[status] ?? ''}`, status >= 500 || status === 408 || status === 429);
}

/** Fails unless the endpoint says that the answer is complete. */
async function* chunks(endpoint: Endpoint, response: Response): AsyncGenerator<Chunk> {
  let isComplete = false;
  for await (const line of lines(endpoint, response)) {
    const data = /^data:(.*)/s.exec(line)?.[1].trim();
    if (data === '[DONE]') return;
    if (!data) continue;
    const chunk = parse(data);
    if (chunk?.error) throw failure(endpoint, `has failed in the middle of its answer: ${excerpt(endpoint, JSON.stringify(chunk.error))}.`, true);
    if (!Array.isArray(chunk?.choices)) throw failure(endpoint, `has sent something that is no chunk of a chat completion: ${excerpt(endpoint, data)}.`);
    isComplete ||= Boolean(chunk.choices[0]?.finish_reason);
    yield chunk;
  }
  if (!isComplete) throw failure(endpoint, 'has stopped in the middle of its answer.', true);
}

async function* lines(endpoint: Endpoint, response: Response): AsyncGenerator<string> {
  let rest = '';
  try {
    for await (const text of response.body?.pipeThrough(new TextDecoderStream()) ?? []) {
      const found = (rest + text).split('\n');
      rest = found.pop() ?? '';
      yield* found;
    }
  } catch (error) {
    throw failure(endpoint, `has stopped in the middle of its answer: ${cause(error)}.`, true);
  }
  if (rest.includes('[DONE]')) yield rest;
}

function parse(data: string): Chunk | undefined {
  try {
    return JSON.parse(data);
  } catch {
    return undefined;
  }
}

/** Some endpoints send no index. Then a piece with a name begins the next call. */
function addPiece(calls: ToolCall[], { index, id, function: piece }: ToolCallPiece): void {
  const at = index ?? (piece?.name ? calls.length : Math.max(calls.length - 1, 0));
  calls[at] ??= { id: id || `call-${at}`, type: 'function', function: { name: '', arguments: '' } };
  calls[at].function.name ||= piece?.name ?? '';
  calls[at].function.arguments += piece?.arguments ?? '';
}

/** Errors end up in the stream and in the history, so they must not repeat the key. */
function excerpt({ key }: Endpoint, text: string): string {
  return `“${(key ? text.replaceAll(key, '[key]') : text).trim().slice(0, 300)}”`;
}

function cause(error: unknown): string {
  const { message, code } = ((error as Error).cause ?? error) as NodeJS.ErrnoException;
  return message || String(code);
}

function failure(endpoint: Endpoint, what: string, mayPass = false): ModelError {
  const { origin, pathname } = endpoint.url;
  return new ModelError(`The model at ${origin}${pathname} ${what}`, mayPass);
}
