/** The agent's loop. Each chat is one workflow, whose variables survive any crash. */
import { condition, continueAsNew, defineSignal, isCancellation, proxyActivities, setHandler, uuid4, workflowInfo } from '@temporalio/workflow';
import type { Decision, Question } from '../chat.js';
import type { Activities } from './activities.js';
import type { Message, ToolCall } from './model.js';

export const ask = defineSignal<[Question]>('ask');
export const decide = defineSignal<[Decision]>('decide');

const INSTRUCTIONS = 'You help the customers of a shop. Look an order up before you refund it.';
const NEEDS_APPROVAL = ['refund_order'];
/** A model may go on calling tools for ever. */
const MODEL_CALLS_MAX = 10;
/** Without a question the chat ends, and without a decision the call is declined. */
const PATIENCE = '7 days';
/** A workflow has at most 2,000 streams, and each takes 50,000 appends of 4,096 activities. */
const TURNS_PER_STREAM = 4;

const { publish, runTool } = proxyActivities<Activities>({ startToCloseTimeout: '10s', retry: { maximumInterval: '5s' } });
// An answer may take minutes. The heartbeat shows within seconds that its worker has died.
const { callModel } = proxyActivities<Activities>({
  startToCloseTimeout: '10m',
  heartbeatTimeout: '5s',
  retry: { initialInterval: '500ms', maximumInterval: '5s', maximumAttempts: 20 },
});

/** What a run hands to the next one. */
interface Conversation {
  messages: Message[];
  /** The ids of all questions, and those of them that wait for their turn. */
  asked: string[];
  waiting: Question[];
}

export async function chat(earlier?: Conversation): Promise<void> {
  const conversation: Conversation = earlier ?? { messages: [{ role: 'system', content: INSTRUCTIONS }], asked: [], waiting: [] };
  const { messages, asked, waiting } = conversation;
  const decisions = new Map<string, boolean>();
  setHandler(ask, (question) => {
    if (asked.includes(question.id)) return;
    asked.push(question.id);
    waiting.push(question);
  });
  setHandler(decide, ({ id, approved }) => {
    if (!decisions.has(id)) decisions.set(id, approved);
  });

  while (await condition(() => waiting.length > 0, PATIENCE)) {
    const turn = asked.length - waiting.length;
    const part = Math.floor(turn / TURNS_PER_STREAM);
    const [question] = waiting.splice(0, 1);
    await publish(part, { type: 'question', ...question });
    if (turn > 0 && turn % TURNS_PER_STREAM === 0) await publish(part - 1, { type: 'continued' });
    messages.push({ role: 'user', content: question.text });
    await answer(part, messages, decisions);
    // A history has limits, too. The next run has the same streams.
    if (workflowInfo().continueAsNewSuggested) await continueAsNew<typeof chat>(conversation);
  }
}

/** Calls the model, and the tools that it asks for, until it has no more to do. */
async function answer(part: number, messages: Message[], decisions: Map<string, boolean>): Promise<void> {
  for (let calls = 0; calls < MODEL_CALLS_MAX; calls++) {
    const reply = await callModel(part, messages).catch((error: unknown) => {
      if (isCancellation(error)) throw error;
      // The activity has put the error into the stream. The person may ask again.
      return undefined;
    });
    if (reply) messages.push(reply);
    if (!reply?.tool_calls) return;
    for (const call of reply.tool_calls) {
      messages.push({ role: 'tool', tool_call_id: call.id, content: await useTool(part, call, decisions) });
    }
  }
  await publish(part, { type: 'error', text: `The model has not finished after ${MODEL_CALLS_MAX} calls.` });
}

async function useTool(part: number, call: ToolCall, decisions: Map<string, boolean>): Promise<string> {
  const { name: tool, arguments: input } = call.function;
  // Some models use their ids twice. This one is the same in each replay and each attempt.
  const id = uuid4();
  if (NEEDS_APPROVAL.includes(tool)) {
    await publish(part, { type: 'approval', id, tool, input });
    await condition(() => decisions.has(id), PATIENCE);
    const approved = decisions.get(id) ?? false;
    await publish(part, { type: 'decision', id, approved });
    if (!approved) return 'A person has declined this call.';
  }
  const result = await runTool(tool, input, id);
  await publish(part, { type: 'tool', tool, input, result });
  return result;
}
