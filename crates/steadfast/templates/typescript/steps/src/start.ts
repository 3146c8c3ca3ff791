import { connect } from 'steadfast-workflows';
import { settings } from './settings.js';
import { greet } from './workflows.js';

const client = connect(settings);
console.log('Result:', await client.run(greet, { id: `greet-${Date.now()}`, args: ['Ada', 5000] }));
client.close();
