// A worker with the AI SDK. Its arguments are the server, the task queue and the model's URL.
import { fileURLToPath } from 'node:url';
import { createOpenAICompatible } from '@ai-sdk/openai-compatible';
import { AiSdkPlugin } from '@temporalio/ai-sdk';
import { NativeConnection, Worker } from '@temporalio/worker';

const [address, taskQueue, baseURL] = process.argv.slice(2);
const worker = await Worker.create({
  connection: await NativeConnection.connect({ address }),
  taskQueue,
  workflowsPath: fileURLToPath(new URL('ai_sdk_workflow.js', import.meta.url)),
  // The AI SDK has a dynamic import, and a workflow's sandbox cannot load a second chunk.
  bundlerOptions: { webpackConfigHook: (config) => ({ ...config, output: { ...config.output, asyncChunks: false } }) },
  plugins: [new AiSdkPlugin({ modelProvider: createOpenAICompatible({ name: 'mock', baseURL }) })],
  // A busy machine then does not look like a deadlock.
  debugMode: true,
});
await worker.run();
