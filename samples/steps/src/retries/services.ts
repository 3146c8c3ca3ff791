// A stand-in for `fetch`, with receivers that fail in different ways.

import { note } from '../journal.js';

export type Receiver = 'flaky' | 'busy' | 'down' | 'gone';

export async function post(
  receiver: Receiver,
  { attempt, signal }: { attempt: number; signal: AbortSignal },
): Promise<Response> {
  signal.throwIfAborted();
  const response = new Response(null, answerOf(receiver, attempt));
  note(`attempt ${attempt}: ${response.status}`);
  return response;
}

function answerOf(receiver: Receiver, attempt: number): ResponseInit {
  switch (receiver) {
    case 'flaky':
      return { status: attempt < 3 ? 503 : 200 };
    case 'busy':
      return attempt === 1 ? { status: 429, headers: { 'retry-after': '3600' } } : { status: 200 };
    case 'down':
      return { status: 503 };
    case 'gone':
      return { status: 410 };
  }
}
