'use strict';
// Ports for programs that cannot choose their own. The range and the claims are those of `free_port` in the Python harness.
const { randomInt } = require('node:crypto');
const dgram = require('node:dgram');
const { once } = require('node:events');
const net = require('node:net');

const HOST = '127.0.0.1';
const FIRST = 10_083;
const END = 16_000;
const STEP = 3;

/** A port that no other test gets, also in another process: the UDP port with the same number stays open as a claim. */
async function freePort() {
  for (let attempt = 0; attempt < 100; attempt++) {
    const port = FIRST + STEP * randomInt(Math.ceil((END - FIRST) / STEP));
    const claim = dgram.createSocket('udp4');
    try {
      await once(claim.bind(port, HOST), 'listening');
      const probe = net.createServer();
      await once(probe.listen(port, HOST), 'listening');
      await once(probe.close(), 'close');
      claim.unref();
      return port;
    } catch (error) {
      claim.close();
      if (error.code !== 'EADDRINUSE') throw error;
    }
  }
  throw new Error('no port is free');
}

module.exports = { freePort };
