'use strict';
// Inside the clone, all code can load the packages of the tests. A user's copy has only those that its package.json names.
const assert = require('node:assert/strict');
const { readFileSync, readdirSync, statSync } = require('node:fs');
const { isBuiltin } = require('node:module');
const { join } = require('node:path');
const { test } = require('node:test');
const { preProcessFile } = require('typescript');

const ROOT = join(__dirname, '../../..');
const TEMPLATES = 'crates/steadfast/templates/typescript';
const read = (path) => readFileSync(join(ROOT, path), 'utf8');
const readJson = (path) => JSON.parse(read(path));

const PROJECTS = [
  'clients/bullmq',
  'clients/workflows',
  ...readJson('samples/package.json').workspaces.map((name) => `samples/${name}`),
  ...readdirSync(join(ROOT, TEMPLATES)).filter((name) => /^(?!common$)\w/.test(name)).map((name) => `${TEMPLATES}/${name}`),
  `${TEMPLATES}/job/vendor/steadfast-bullmq`,
  `${TEMPLATES}/steps/vendor/steadfast-workflows`,
];
/** The copy from Redis asks the user to install this. */
const OPTIONAL = { 'steadfast-bullmq': ['ioredis'] };

function* importedPackages(folder) {
  for (const name of readdirSync(join(ROOT, folder))) {
    const path = join(folder, name);
    if (/^(\..*|dist|node_modules|test|vendor)$/.test(name)) continue;
    if (statSync(join(ROOT, path)).isDirectory()) yield* importedPackages(path);
    if (!/\.[cm]?[jt]s$/.test(name)) continue;
    for (const { fileName } of preProcessFile(read(path), true, true).importedFiles) {
      if (!fileName.startsWith('.') && !isBuiltin(fileName)) yield /^(@[^/]+\/)?[^/]+/.exec(fileName)[0];
    }
  }
}

for (const project of PROJECTS) {
  test(`${project} declares each package that it imports`, () => {
    const { name, dependencies, devDependencies, peerDependencies } = readJson(`${project}/package.json`);
    // Who installs a client gets none of its packages for development.
    const installed = { ...dependencies, ...peerDependencies, ...(project.startsWith('clients/') ? {} : devDependencies) };
    const declared = [...Object.keys(installed), ...(OPTIONAL[name] ?? [])];
    assert.deepEqual([...importedPackages(project)].filter((imported) => !declared.includes(imported)), []);
  });
}

for (const file of ['package-lock.json', 'samples/package-lock.json', 'clients/workflows/test/nextjs/package-lock.json']) {
  test(`${file} has the native packages of all platforms, and names no registry`, () => {
    const { packages } = readJson(file);
    const locked = new Set(Object.keys(packages).map((path) => path.split('node_modules/').at(-1)));
    const optional = Object.values(packages).flatMap((entry) => Object.keys(entry.optionalDependencies ?? {}));
    assert.ok(optional.some((name) => /swc.*-darwin-arm64/.test(name)));
    assert.deepEqual(optional.filter((name) => !locked.has(name)), []);
    assert.deepEqual(Object.values(packages).filter(({ resolved }) => resolved?.includes('://')), []);
  });
}
