import { proxyActivities, sleep } from '@temporalio/workflow';
import type * as activities from './activities.js';

const { say } = proxyActivities<typeof activities>({ startToCloseTimeout: '10s' });

export async function greet(name: string): Promise<string> {
  await say(`Hello, ${name}!`);
  await sleep('5s');
  await say(`Goodbye, ${name}!`);
  return `Greeted ${name}`;
}
