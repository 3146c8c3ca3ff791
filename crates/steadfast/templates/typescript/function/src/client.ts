import { Inngest } from 'inngest';

const { STEADFAST_URL, INNGEST_EVENT_KEY, INNGEST_SIGNING_KEY } = process.env;
const baseUrl = STEADFAST_URL || 'http://127.0.0.1:7243';
const env = process.env.TEMPORAL_NAMESPACE || process.env.STEADFAST_NAMESPACE || 'default';
const apiKey = process.env.TEMPORAL_API_KEY || process.env.STEADFAST_API_KEY;

export const inngest = new Inngest({
  id: 'hello',
  baseUrl,
  env,
  eventKey: INNGEST_EVENT_KEY || apiKey,
  // Without a signing key, the app runs its functions for anybody who reaches it.
  isDev: !INNGEST_SIGNING_KEY,
});

/** Waits until the run that an event has started is over, and returns its result. */
export async function resultOf(eventId: string, signal?: AbortSignal): Promise<unknown> {
  const key = apiKey || INNGEST_SIGNING_KEY;
  const headers = { 'x-inngest-env': env, ...(key && { authorization: `Bearer ${key}` }) };
  for (;;) {
    const response = await fetch(new URL(`/v1/events/${eventId}/runs`, baseUrl), { headers, signal });
    if (!response.ok) throw new Error(`the server answers ${response.status}: ${await response.text()}`);
    const [run] = ((await response.json()) as { data: { status: string; output: unknown }[] }).data;
    if (run?.status === 'Completed') return run.output;
    if (run && run.status !== 'Running') throw new Error(`${run.status}: ${JSON.stringify(run.output)}`);
    await new Promise((resolve) => setTimeout(resolve, 200));
  }
}
