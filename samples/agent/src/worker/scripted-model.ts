/** A model that needs no key and no network. It answers word by word, slowly enough that you can kill something meanwhile. */
import { setTimeout as sleep } from 'node:timers/promises';
import { Context } from '@temporalio/activity';
import type { Message, Model, Reply } from './model.js';

const WORD_MS = 80;

const HELP = 'I am a scripted model, and know two things. Write "Refund order 42" to see tools and an approval, or "Tell me a story" for a long answer.';
const STORY = `Once there was a clerk who wrote everything down before he did it, and again when it was done. His colleagues laughed at him. \
One night a storm put out the lights while he was in the middle of a sentence. (This is a good moment for kill -9.)

When the lights came on again, his colleagues stood around and asked each other which parcels had left, and which customers had paid. \
Some parcels were sent twice that week, and some never. The clerk opened his book and found the last thing that he had finished. \
He crossed out the half sentence below it, and began that sentence again. \
His customers never learned that there had been a storm, and nobody has laughed at his book since. The end.`;

export const scriptedModel: Model = async (messages, onText, signal) => {
  const reply = scriptedReply(messages);
  for (const word of reply.content.split(/(?<=\s)/)) {
    await sleep(WORD_MS, undefined, { signal });
    await onText(word);
  }
  return reply;
};

/** For `--check`: the first attempt of a chat's first answer stops after one word, so that even a late crash interrupts it. */
export const haltingModel: Model = (messages, onText, signal) => {
  const context = Context.current();
  const halts = context.info.attempt === 1 && !messages.some(({ role }) => role === 'assistant');
  return scriptedModel(messages, halts ? (text) => onText(text).then(() => context.cancelled) : onText, signal);
};

function scriptedReply(messages: Message[]): Reply {
  const asked = messages.map(({ role }) => role).lastIndexOf('user');
  const question = messages[asked].content;
  const results = messages.slice(asked).filter(({ role }) => role === 'tool');
  const order = /\d+/.exec(question)?.[0];
  const say = (content: string): Reply => ({ role: 'assistant', content });
  const call = (name: string, content: string): Reply => ({
    ...say(content),
    tool_calls: [{ id: `call-${messages.length}`, type: 'function', function: { name, arguments: JSON.stringify({ order }) } }],
  });

  if (/story/i.test(question)) return say(STORY);
  if (!order) return say(HELP);
  if (results.length === 0) {
    return call('look_up_order', `Let me look at order ${order} first. I want to see what you have bought, what you have paid for it, and whether it has arrived.`);
  }
  if (results.length === 1 && /refund/i.test(question)) return call('refund_order', 'I can refund this order, but a person has to approve that.');
  return say(`${results[results.length - 1].content} Is there anything else?`);
}
