/** The chat in the browser. It writes through the web server, and reads the stream straight from Steadfast. */
import type { ChatEvent, Question } from '../chat.js';
import { type Entry, Transcript } from './transcript.js';

const AGAIN_MS = 1000;

const part = <T extends HTMLElement>(id: string): T => document.getElementById(id) as T;
const field = part<HTMLInputElement>('question');
const pause = (): Promise<void> => new Promise((resolve) => setTimeout(resolve, AGAIN_MS));
const say = (text: string): void => void (part('state').textContent = text);

// The address names the chat from its first question on.
const chatId = location.hash.slice(1) || `chat-${crypto.randomUUID()}`;
addEventListener('hashchange', () => location.reload());

const transcript = new Transcript();
const shown = new Map<ChatEvent, HTMLElement>();
/** The questions that are not in the stream yet. They survive a reload. */
let outbox: Question[] = JSON.parse(sessionStorage.getItem(chatId) ?? '[]');
let sending: Promise<unknown> = Promise.resolve();
let isFollowing = false;

/** Repeats a request until the server has it. The workflow ignores what it gets twice. Returns nothing after a refusal. */
async function post(action: string, body: object = {}): Promise<string | undefined> {
  for (;; await pause()) {
    try {
      const response = await fetch(`/${chatId}/${action}`, { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) });
      const text = await response.text();
      if (response.ok) return text;
      if (response.status < 500) return void say(text);
    } catch {
      // The web server is down.
    }
    say('Connecting…');
  }
}

type Ended = 'connection' | 'part' | 'chat';

/** Reads a stream. Returns what has ended. */
function read(url: string): Promise<Ended> {
  const source = new EventSource(`${url}&view=entries&offset=${encodeURIComponent(transcript.offset)}`);
  source.onopen = () => say('Connected');
  source.addEventListener('data', ({ data }) => {
    for (const entry of JSON.parse(data) as Entry[]) transcript.add(entry);
    render();
  });
  return new Promise<Ended>((resolve) => {
    source.addEventListener('control', ({ data }) => {
      const { upToDate, streamClosed } = JSON.parse(data);
      if (upToDate && transcript.advance()) resolve('part');
      else if (streamClosed) resolve('chat');
    });
    source.onerror = () => resolve('connection');
    // A browser has six connections to a server for all its tabs, so a hidden one gives its own back.
    document.onvisibilitychange = () => resolve('connection');
  }).finally(() => source.close());
}

/** EventSource would connect again by itself, but not with a new token. */
async function follow(): Promise<void> {
  if (isFollowing) return;
  isFollowing = true;
  for (;; await pause()) {
    if (document.hidden) continue;
    let ended: Ended = 'part';
    while (ended === 'part') {
      const url = await post('token', { part: transcript.part });
      if (!url) return;
      ended = await read(url);
    }
    if (ended === 'chat') return say('This chat has ended.');
    say('Connecting…');
  }
}

function send(question: Question): void {
  sending = sending.then(async () => {
    if ((await post('ask', question)) !== undefined) return void follow();
    outbox = outbox.filter((other) => other !== question);
    field.value ||= question.text;
    render();
  });
}

function element(name: string, properties: object, ...children: (Node | string)[]): HTMLElement {
  const made = Object.assign(document.createElement(name), properties);
  made.append(...children);
  return made;
}

function create(item: ChatEvent): HTMLElement {
  const line = (...children: (Node | string)[]): HTMLElement => element('li', { className: item.type }, ...children);
  if (item.type === 'decision') return line(item.approved ? 'Approved' : 'Declined');
  if (item.type !== 'tool' && item.type !== 'approval') return line(item.text);
  const call = element('code', {}, `${item.tool} ${item.input}`);
  if (item.type === 'tool') return line(call, `\n${item.result}`);
  const decide = (approved: boolean) => async () => {
    buttons.toggleAttribute('disabled', true);
    await post('decide', { id: item.id, approved });
  };
  const buttons = element('fieldset', {}, element('button', { onclick: decide(true) }, 'Approve'), element('button', { onclick: decide(false) }, 'Decline'));
  return line('The agent wants to call ', call, buttons);
}

function render(): void {
  const isAtEnd = innerHeight + scrollY > document.body.scrollHeight - 40;
  const items = new Set(transcript.items.values());
  for (const [item, line] of shown) if (!items.has(item) && shown.delete(item)) line.remove();
  for (const item of items) {
    const line = shown.get(item) ?? part('chat').appendChild(create(item));
    shown.set(item, line);
    if (item.type === 'text' && line.textContent !== item.text) line.textContent = item.text;
    if (item.type === 'approval' && transcript.find('decision', item.id)) line.querySelector('fieldset')?.remove();
  }
  outbox = outbox.filter(({ id }) => !transcript.find('question', id));
  sessionStorage.setItem(chatId, JSON.stringify(outbox));
  part('outbox').replaceChildren(...outbox.map(({ text }) => element('li', { className: 'question' }, text)));
  if (isAtEnd) scrollTo(0, document.body.scrollHeight);
}

part('ask').addEventListener('submit', (event) => {
  event.preventDefault();
  const question = { id: crypto.randomUUID(), text: field.value };
  field.value = '';
  history.replaceState(null, '', `#${chatId}`);
  outbox.push(question);
  send(question);
  render();
});
outbox.forEach(send);
if (location.hash) void follow();
render();
