'use strict';
// Puts BullMQ 5 on Steadfast (docs/internals/bullmq-compatibility.md#bullmq-5). The internals of its minor versions differ, so each
// part asks what the library has, and never for its number.
const { adaptAdding } = require('./adding');
const { adaptConnections } = require('./connections');
const { adaptEndings } = require('./endings');
const { adaptEvents } = require('./events');
const { adaptJob } = require('./job');
const { adaptQueue } = require('./queue');
const { adaptRepeat } = require('./repeat');
const { adaptSchedulers } = require('./schedulers');
const { adaptStates } = require('./states');
const { adaptWorker } = require('./worker');

const PARTS = [adaptConnections, adaptAdding, adaptEndings, adaptEvents, adaptJob, adaptQueue, adaptRepeat, adaptSchedulers, adaptStates, adaptWorker];

/** @param {import('./links').Library} library */
function adapt(library) {
  for (const adaptPart of PARTS) adaptPart(library);
}

module.exports = { adapt };
