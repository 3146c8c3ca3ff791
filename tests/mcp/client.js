// The official MCP client, for tests in Python. The argument says how to connect. Each line of the input names a method of the client
// and its argument, and each line of the output is an answer.
import { createInterface } from 'node:readline';
import { Client } from '@modelcontextprotocol/sdk/client/index.js';
import { StdioClientTransport } from '@modelcontextprotocol/sdk/client/stdio.js';
import { StreamableHTTPClientTransport } from '@modelcontextprotocol/sdk/client/streamableHttp.js';

const { urls, headers, ...program } = JSON.parse(process.argv[2]);

// Like a load balancer: each request goes to the next node.
let requests = 0;
const inTurn = (_, request) => fetch(urls[requests++ % urls.length], request);
const transport = urls
  ? new StreamableHTTPClientTransport(new URL(urls[0]), { requestInit: { headers }, fetch: inTurn })
  : new StdioClientTransport(program);

const client = new Client({ name: 'tests', version: '1' });
// For example, a line of the standard output that is not the protocol.
const faults = [];
client.onerror = (error) => faults.push(String(error));
await client.connect(transport);

for await (const line of createInterface({ input: process.stdin })) {
  const [method, argument] = JSON.parse(line);
  try {
    console.log(JSON.stringify({ result: await client[method](argument), faults }));
  } catch (error) {
    console.log(JSON.stringify({ faults: [...faults, String(error)] }));
  }
}
await client.close();
