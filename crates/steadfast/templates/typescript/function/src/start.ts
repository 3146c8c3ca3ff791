import { inngest, resultOf } from './client.js';

const { ids } = await inngest.send({ name: 'user/arrived', data: { name: 'Ada' } });
console.log('Result:', await resultOf(ids[0]));
