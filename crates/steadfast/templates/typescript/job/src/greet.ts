import type { Job } from 'bullmq';

export async function greet({ data }: Job<{ name?: string }>): Promise<string> {
  if (!data.name) throw new Error('the job has no name to greet');
  console.log(`Hello, ${data.name}!`);
  return `Greeted ${data.name}`;
}
