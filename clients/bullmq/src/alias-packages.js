'use strict';
// The files of the small packages that take the names `bullmq` and `bull`. Each loads the library under its second name, and adapts it.

/** @typedef {'bullmq' | 'bull'} Library */

/** Node and bundlers find the names for `import` in these forms of `module.exports`. */
const SOURCES = {
  bullmq: {
    'index.js': `module.exports = require('bullmq-original');
require('steadfast-bullmq/alias').adaptBullMq(module.exports);
`,
    'index.d.ts': `export * from 'bullmq-original';\n`,
  },
  bull: {
    'index.js': `module.exports = require('steadfast-bullmq/alias').adaptBull({
  './queue': require('bull-original/lib/queue'),
  './job': require('bull-original/lib/job'),
  './scripts': require('bull-original/lib/scripts'),
  './backoffs': require('bull-original/lib/backoffs'),
});
module.exports.Job = require('bull-original/lib/job');
module.exports.utils = require('bull-original/lib/utils');
`,
    'index.d.ts': `import Bull = require('bull-original');\nexport = Bull;\n`,
  },
};

/** @param {Library} library */
const originalOf = (library) => `${library}-original`;

/**
 * By their names.
 * @param {Library} library
 * @param {string} version
 * @returns {Record<string, string>}
 */
function filesOf(library, version) {
  const peers = [originalOf(library), 'steadfast-bullmq'];
  const manifest = {
    name: library,
    // Ranges of other packages ignore the suffix. Caches of bundlers see it, and so do not reuse the library's own code.
    version: `${version}+steadfast`,
    description: `Runs ${library} on Steadfast. Made by steadfast-bullmq-alias.`,
    license: 'MIT',
    main: 'index.js',
    types: 'index.d.ts',
    peerDependencies: Object.fromEntries(peers.map((name) => [name, '*'])),
    // Otherwise a package manager would look for a missing one in the registry, where anybody can have that name.
    peerDependenciesMeta: Object.fromEntries(peers.map((name) => [name, { optional: true }])),
  };
  return { 'package.json': `${JSON.stringify(manifest, null, 2)}\n`, ...SOURCES[library] };
}

module.exports = { filesOf, originalOf };
