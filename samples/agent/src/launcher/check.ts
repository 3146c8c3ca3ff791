/** `--check`: holds a chat as the page would, with crashes in the middle of an answer and while the approval waits. */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Entry, Transcript } from '../browser/transcript.js';
import type { ChatEvent } from '../chat.js';

const LIMIT_MS = 240_000;
const EXPECTED = [
  'question: Refund order 42',
  'text: Let me look at order 42 first. I want to see what you have bought, what you have paid for it, and whether it has arrived.',
  'tool: Order 42 is a teapot for 24 euros, and it has arrived broken.',
  'text: I can refund this order, but a person has to approve that.',
  'approval: refund_order',
  'decision: true',
  'tool: The 24 euros for order 42 are on their way back.',
  'text: The 24 euros for order 42 are on their way back. Is there anything else?',
];

function line(item: ChatEvent): string {
  return `${item.type}: ${'text' in item ? item.text : 'result' in item ? item.result : 'tool' in item ? item.tool : item.approved}`;
}

/** One visitor of a chat. */
class Visitor {
  readonly transcript = new Transcript();
  retries = 0;
  private readonly signal = AbortSignal.timeout(LIMIT_MS);

  constructor(private readonly chat: string) {}

  get lines(): string[] {
    return [...this.transcript.items.values()].map(line);
  }

  post(action: string, body: object = {}): Promise<string> {
    return this.request(`${this.chat}/${action}`, { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) });
  }

  async readUntil(holds: () => unknown): Promise<void> {
    const url = await this.post('token');
    while (!holds()) {
      const body = await this.request(`${url}&view=entries&live=long-poll&offset=${encodeURIComponent(this.transcript.offset)}`);
      const entries: Entry[] = JSON.parse(body || '[]');
      for (const entry of entries) this.transcript.add(entry);
      this.retries += entries.filter((entry) => 'retry' in entry).length;
    }
  }

  /** Repeats it while the server is down, or the stream is not there yet. */
  private async request(url: string, options?: RequestInit): Promise<string> {
    for (let last = ''; ; await sleep(100)) {
      if (this.signal.aborted) throw new Error(`the chat does not go on (${last}). So far it is:\n${this.lines.join('\n')}`);
      try {
        const response = await fetch(url, { ...options, signal: this.signal });
        last = await response.text();
        if (response.ok) return last;
      } catch (error) {
        last = String(error);
      }
    }
  }
}

export async function check(page: string, data: string, crash: () => Promise<unknown>): Promise<void> {
  const chat = `${page}/chat-${randomUUID()}`;
  const visitor = new Visitor(chat);
  const { transcript } = visitor;
  const isComplete = ({ lines }: Visitor): boolean => lines.at(-1) === EXPECTED.at(-1);

  // The page repeats a question whose answer it has not got.
  for (let sent = 0; sent < 2; sent++) await visitor.post('ask', { id: 'first', text: 'Refund order 42' });
  await visitor.readUntil(() => transcript.find('text')?.text);
  console.log(`Crash in the middle of an answer: "${transcript.find('text')?.text}"`);
  await crash();
  await visitor.readUntil(() => transcript.find('approval'));
  console.log('Crash while the approval waits.');
  await crash();
  await visitor.post('decide', { id: transcript.find('approval')?.id, approved: true });
  await visitor.readUntil(() => isComplete(visitor));
  const reloaded = new Visitor(chat);
  await reloaded.readUntil(() => isComplete(reloaded));

  console.log(`\n${visitor.lines.join('\n')}\n`);
  assert.deepEqual(visitor.lines, EXPECTED);
  assert.deepEqual(reloaded.lines, EXPECTED);
  assert.ok(visitor.retries > 0, 'the crash has not interrupted the answer');
  assert.equal((await readdir(join(data, 'refunds'))).length, 1, 'the order must be refunded once');
  console.log('No text was lost or repeated, and the order was refunded once.');
}
