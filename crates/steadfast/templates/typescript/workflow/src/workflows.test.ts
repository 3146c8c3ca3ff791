import assert from 'node:assert/strict';
import { test } from 'node:test';
import { TestWorkflowEnvironment } from '@temporalio/testing';
import { DefaultLogger, Runtime, Worker } from '@temporalio/worker';
import { taskQueue, workflowsPath } from './settings.js';
import { greet } from './workflows.js';

Runtime.install({ logger: new DefaultLogger('WARN') });

test('greet says hello and goodbye', { timeout: 120_000 }, async (t) => {
  // This server skips time, so the workflow's pause takes none.
  const executable = { type: 'existing-path', path: process.env.STEADFAST_BINARY ?? 'steadfast' } as const;
  const environment = await TestWorkflowEnvironment.createTimeSkipping({ server: { executable } });
  t.after(() => environment.teardown());
  const said: string[] = [];
  const activities = { say: async (text: string) => void said.push(text) };
  const worker = await Worker.create({ connection: environment.nativeConnection, taskQueue, workflowsPath, activities });

  const result = await worker.runUntil(() =>
    environment.client.workflow.execute(greet, { workflowId: 'test', taskQueue, args: ['Grace'] }),
  );

  assert.equal(result, 'Greeted Grace');
  assert.deepEqual(said, ['Hello, Grace!', 'Goodbye, Grace!']);
});
