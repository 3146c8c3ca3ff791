import { TemporalProvider } from '@temporalio/ai-sdk/workflow';
import { condition, defineSignal, setHandler, upsertMemo } from '@temporalio/workflow';
import { WorkflowStream } from '@temporalio/workflow-streams/workflow';
import { jsonSchema, stepCountIs, streamText, tool } from 'ai';

export async function Chat(prompt) {
  new WorkflowStream();
  let mayEnd = false;
  setHandler(defineSignal('end'), () => void (mayEnd = true));
  const provider = new TemporalProvider({ languageModel: { streamingTopic: 'events', startToCloseTimeout: '2 minutes' } });
  const inputSchema = jsonSchema({ type: 'object', properties: { word: { type: 'string' } } });
  const tools = { look_up: tool({ inputSchema, execute: async ({ word }) => word.repeat(10) }) };
  const text = await streamText({ model: provider.languageModel('mock'), prompt, tools, stopWhen: stepCountIs(5) }).text;
  upsertMemo({ answered: true });
  await condition(() => mayEnd);
  return text;
}
