import { condition, defineSignal, proxyActivities, setHandler, upsertMemo } from '@temporalio/workflow';

export interface AgentActivities {
  /** Returns a digest of the conversation. */
  callModel(messages: string[]): Promise<string>;
  callTool(size: number): Promise<string>;
}

const { callModel, callTool } = proxyActivities<AgentActivities>({ startToCloseTimeout: '1 hour' });

export const finishAgent = defineSignal('finishAgent');

/** Passes its whole conversation to each model call. The last call waits for a signal. */
export async function agent(resultSizes: number[]): Promise<string> {
  let mayFinish = false;
  setHandler(finishAgent, () => void (mayFinish = true));
  const messages: string[] = [];
  for (const size of resultSizes) {
    messages.push(await callTool(size));
    await callModel(messages);
  }
  upsertMemo({ waits: true });
  await condition(() => mayFinish);
  return await callModel(messages);
}
