/** All that the workflow does in the world. Each of these may run more than once. */
import { ApplicationFailure, Context } from '@temporalio/activity';
import type { ChatEvent, Continued } from '../chat.js';
import type { Server } from '../settings.js';
import { type Message, type Model, ModelError, type Reply } from './model.js';
import { StreamWriter } from './stream.js';
import { runTool } from './tools.js';

/** So often an endpoint that is down or busy is called before the person has to ask again. */
const MODEL_ATTEMPTS = 4;

export interface Activities {
  publish(part: number, event: ChatEvent | Continued): Promise<void>;
  callModel(part: number, messages: Message[]): Promise<Reply>;
  runTool(tool: string, input: string, idempotencyKey: string): Promise<string>;
}

export function createActivities(server: Server, model: Model, folder: string): Activities {
  return {
    publish: (part, event) => new StreamWriter(server, part).append(event),
    callModel: (part, messages) => callModel(model, new StreamWriter(server, part), messages),
    runTool: (tool, input, idempotencyKey) => runTool(tool, input, { idempotencyKey, folder }),
  };
}

/** The pieces of the answer go to the stream. Only the whole answer goes into the workflow's history. */
async function callModel(model: Model, stream: StreamWriter, messages: Message[]): Promise<Reply> {
  const context = Context.current();
  const heartbeat = setInterval(() => context.heartbeat(), 1000);
  try {
    // The first append of an attempt tells readers to drop the attempt before, also if this one has no text.
    await stream.append({ type: 'text', text: '' });
    const reply = await model(messages, (text) => stream.write(text), context.cancellationSignal);
    await stream.flush();
    return reply;
  } catch (error) {
    if (!(error instanceof ModelError) || context.cancellationSignal.aborted) throw error;
    const triesAgain = error.mayPass && context.info.attempt < MODEL_ATTEMPTS;
    await stream.append({ type: 'error', text: triesAgain ? `${error.message} Trying again.` : error.message });
    throw ApplicationFailure.create({ type: 'ModelError', message: error.message, nonRetryable: !triesAgain });
  } finally {
    clearInterval(heartbeat);
  }
}
