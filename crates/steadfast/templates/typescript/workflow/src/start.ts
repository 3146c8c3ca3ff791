import { Client, Connection } from '@temporalio/client';
import { namespace, server, taskQueue } from './settings.js';
import { greet } from './workflows.js';

const client = new Client({ connection: await Connection.connect(server), namespace });
const workflowId = `greet-${Date.now()}`;
console.log('Result:', await client.workflow.execute(greet, { workflowId, taskQueue, args: ['Ada'] }));
