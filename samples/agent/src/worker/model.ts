/** What a model is. The messages are those of OpenAI's Chat Completions. */

export interface ToolCall {
  id: string;
  type: 'function';
  function: { name: string; arguments: string };
}

export interface Reply {
  role: 'assistant';
  content: string;
  tool_calls?: ToolCall[];
}

export type Message = { role: 'system' | 'user'; content: string } | Reply | { role: 'tool'; tool_call_id: string; content: string };

/** Calls `onText` with each piece of the answer, and returns the whole. */
export type Model = (messages: Message[], onText: (text: string) => Promise<void>, signal: AbortSignal) => Promise<Reply>;

/** Its message is for the person in the chat. */
export class ModelError extends Error {
  constructor(
    message: string,
    /** Whether the same call may work in a moment. */
    readonly mayPass = false,
  ) {
    super(message);
  }
}
