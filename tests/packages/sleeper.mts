// A user's test: it finds the server with one line, and skips a year.

import { TestWorkflowEnvironment } from '@temporalio/testing';
import { binaryPath } from 'steadfast-server';

const DAY = 24 * 60 * 60 * 1000;
const env = await TestWorkflowEnvironment.createTimeSkipping({ server: { executable: { type: 'existing-path', path: binaryPath() } } });
try {
  const before = await env.currentTimeMs();
  await env.sleep(365 * DAY);
  console.log(`${Math.round(((await env.currentTimeMs()) - before) / DAY)} days`);
} finally {
  await env.teardown();
}
