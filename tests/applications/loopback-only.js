'use strict';
// Each process of an application preloads this. If a setting misses some telemetry, the call does not leave the machine, and the test fails.
const { Socket } = require('node:net');

const { connect } = Socket.prototype;
Socket.prototype.connect = function (...args) {
  const [first, second] = Array.isArray(args[0]) ? args[0] : args;
  const host = typeof first === 'object' ? first.host : second;
  if (typeof host !== 'string' || ['127.0.0.1', '::1', 'localhost'].includes(host)) return connect.apply(this, args);
  console.error(`NOT LOOPBACK: ${host}`);
  process.nextTick(() => this.destroy(new Error(`${host} is not on loopback`)));
  return this;
};
