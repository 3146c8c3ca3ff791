/** The agent's loop. Each chat is one workflow, whose variables survive any crash. */
import { condition, defineSignal, isCancellation, proxyActivities, setHandler, uuid4, workflowInfo } from '@temporalio/workflow';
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

const { publish, runTool } = proxyActivities<Activities>({ startToCloseTimeout: '10s', retry: { maximumInterval: '5s' } });
// An answer may take minutes. The heartbeat shows within seconds that its worker has died.
const { callModel } = proxyActivities<Activities>({
  startToCloseTimeout: '10m',
  heartbeatTimeout: '5s',
  retry: { initialInterval: '500ms', maximumInterval: '5s', maximumAttempts: 20 },
});

export async function chat(): Promise<void> {
  const messages: Message[] = [{ role: 'system', content: INSTRUCTIONS }];
  const questions: Question[] = [];
  const decisions = new Map<string, boolean>();
  setHandler(ask, (question) => {
    if (!questions.some(({ id }) => id === question.id)) questions.push(question);
  });
  setHandler(decide, ({ id, approved }) => {
    if (!decisions.has(id)) decisions.set(id, approved);
  });

  for (let next = 0; await condition(() => next < questions.length, PATIENCE); next++) {
    await publish(chatId(), { type: 'question', ...questions[next] });
    messages.push({ role: 'user', content: questions[next].text });
    await answer(messages, decisions);
  }
}

const chatId = (): string => workflowInfo().workflowId;

/** Calls the model, and the tools that it asks for, until it has no more to do. */
async function answer(messages: Message[], decisions: Map<string, boolean>): Promise<void> {
  for (let calls = 0; calls < MODEL_CALLS_MAX; calls++) {
    const reply = await callModel(chatId(), messages).catch((error: unknown) => {
      if (isCancellation(error)) throw error;
      // The activity has put the error into the stream. The person may ask again.
      return undefined;
    });
    if (reply) messages.push(reply);
    if (!reply?.tool_calls) return;
    for (const call of reply.tool_calls) {
      messages.push({ role: 'tool', tool_call_id: call.id, content: await useTool(call, decisions) });
    }
  }
  await publish(chatId(), { type: 'error', text: `The model has not finished after ${MODEL_CALLS_MAX} calls.` });
}

async function useTool(call: ToolCall, decisions: Map<string, boolean>): Promise<string> {
  const { name: tool, arguments: input } = call.function;
  // Some models use their ids twice. This one is the same in each replay and each attempt.
  const id = uuid4();
  if (NEEDS_APPROVAL.includes(tool)) {
    await publish(chatId(), { type: 'approval', id, tool, input });
    await condition(() => decisions.has(id), PATIENCE);
    const approved = decisions.get(id) ?? false;
    await publish(chatId(), { type: 'decision', id, approved });
    if (!approved) return 'A person has declined this call.';
  }
  const result = await runTool(tool, input, id);
  await publish(chatId(), { type: 'tool', tool, input, result });
  return result;
}
