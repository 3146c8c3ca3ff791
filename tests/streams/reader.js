// Reads a JSON stream with the official client: node reader.js URL LIVE [TOKEN]. Prints each batch of messages, and then null.
import { stream } from '@durable-streams/client';

const [url, live, token] = process.argv.slice(2);
const headers = token ? { authorization: `Bearer ${token}` } : {};
const response = await stream({ url, headers, live: live === 'false' ? false : live });
if (live === 'false') console.log(JSON.stringify(await response.json()));
else for await (const message of response.jsonStream()) console.log(JSON.stringify([message]));
console.log('null');
