'use strict';
// What the packages call that steadfast-bullmq-alias puts in place of `bullmq` and `bull`. Apps commit those packages, so these
// two signatures never change.
const { shared } = require('./adapter');
const bull = require('./bull');
const { register } = require('./index');
const { adaptBundled } = require('./libraries');

// The program may have chosen options already.
if (!shared.current) register();
shared.stopsUnreached = true;

/**
 * @param {Record<'./queue' | './job' | './scripts' | './backoffs', unknown>} files The exports of these files of Bull.
 * @returns {unknown} The constructor that programs must use.
 */
const adaptBull = (files) => bull.adapt(files['./queue'], (path) => Reflect.get(files, path));

module.exports = { adaptBull, adaptBullMq: adaptBundled };
