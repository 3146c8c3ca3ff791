// A test for node:test, Jest and Vitest, each of which watches for errors that nothing catches.

const { randomUUID } = require('node:crypto');
const sdk = require('../../dist/cjs/index.js');
const checkLeaks = require('./leaks.cjs');

const test = globalThis.test ?? require('node:test');

test('a leaky run fails no test', () => checkLeaks(sdk, randomUUID()));
