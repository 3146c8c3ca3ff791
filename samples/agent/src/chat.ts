/** What the workflow, the web server and the browser say to each other. */

export const TASK_QUEUE = 'agent';

/** The browser chooses the id, and may send a question twice. */
export interface Question {
  id: string;
  text: string;
}

/** A person's answer to the approval with this id. */
export interface Decision {
  id: string;
  approved: boolean;
}

/** A stream has limits, so a chat has a new one every few turns. They are its parts, from 0. */
export const streamName = (part: number): string => (part === 0 ? 'chat' : `chat-${part}`);

/** A message of the chat's streams. The page shows nothing else, so a reload only has to read them again. */
export type ChatEvent =
  | ({ type: 'question' } & Question)
  | { type: 'text'; text: string }
  | { type: 'approval'; id: string; tool: string; input: string }
  | ({ type: 'decision' } & Decision)
  | { type: 'tool'; tool: string; input: string; result: string }
  | { type: 'error'; text: string };

/** The last message of a part: the chat goes on in the next one. */
export interface Continued {
  type: 'continued';
}
