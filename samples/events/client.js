import { Inngest } from 'inngest';

// The address is all that moves an app from Inngest to Steadfast. The variable INNGEST_DEV=http://127.0.0.1:7243 does the same.
export const baseUrl = `http://${process.env.STEADFAST_HTTP_ADDRESS ?? '127.0.0.1:7243'}`;
// One sample fails on purpose, and its stack trace would only confuse.
export const inngest = new Inngest({ id: 'samples', isDev: true, baseUrl, logger: { ...console, debug() {}, error() {} } });

export const say = (line) => console.log(`  ${line}`);
