'use strict';
// By default it logs each invocation. This is work that the others do not do.
process.env.RESTATE_LOGGING = 'ERROR';
const { once } = require('node:events');
const http2 = require('node:http2');
const restate = require('@restatedev/restate-sdk');
const { connect } = require('@restatedev/restate-sdk-clients');

// The SDK needs this, and Node has it only from version 22 on.
Promise.withResolvers ??= () => {
  const made = {};
  made.promise = new Promise((resolve, reject) => Object.assign(made, { resolve, reject }));
  return made;
};

module.exports = async (address, step) => {
  const workflow = restate.workflow({ name: 'one', handlers: { run: (context, number) => context.run('step', () => step(number)) } });
  const endpoint = http2.createServer(restate.createEndpointHandler({ services: [workflow] })).listen(0, '127.0.0.1');
  await once(endpoint, 'listening');
  const [host, port] = address.split(':');
  const body = JSON.stringify({ uri: `http://127.0.0.1:${endpoint.address().port}` });
  const headers = { 'content-type': 'application/json' };
  const reply = await fetch(`http://${host}:${Number(port) + 1}/deployments`, { method: 'POST', headers, body });
  if (!reply.ok) throw new Error(await reply.text());
  const ingress = connect({ url: `http://${address}` });
  // One request starts the workflow and waits for it. The typed client would need two.
  return (key, parameter) => ingress.call({ service: 'one', handler: 'run', key, parameter });
};
