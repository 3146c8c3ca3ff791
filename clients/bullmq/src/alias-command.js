#!/usr/bin/env node
'use strict';
// Makes the names `bullmq` and `bull` of an app mean these libraries on Steadfast (README.md#bundlers-test-runners-bun-and-pm2).
const { execSync } = require('node:child_process');
const fs = require('node:fs');
const { createRequire } = require('node:module');
const { tmpdir } = require('node:os');
const { join, resolve } = require('node:path');
const { parseArgs } = require('node:util');
const { filesOf, originalOf } = require('./alias-packages');

/** @typedef {import('./alias-packages').Library} Library */
/** @typedef {Record<string, string>} Dependencies */

const USAGE = `Puts the app in this folder on Steadfast, however it is started: by a bundler, Next.js, Jest, Vitest, Bun or PM2.

Usage: steadfast-bullmq-alias

For bullmq and bull in package.json, it writes a small package that takes the library's name. The library itself stays, as
bullmq-original or bull-original. Afterwards, install the dependencies, and commit the new files.

To go back to Redis, restore package.json and the lock file, delete node_modules, and install.`;

/** The major versions that can use Steadfast. @type {Record<Library, number[]>} */
const MAJORS = { bullmq: [5, 6], bull: [4] };
const SECTIONS = ['dependencies', 'optionalDependencies', 'devDependencies'];
const MANIFEST = 'package.json';

/** Returns the manifest, and a function that writes it in the layout that it had. */
function openManifest() {
  if (!fs.existsSync(MANIFEST)) throw new Error(`${process.cwd()} has no ${MANIFEST}. Run the command in the app's folder.`);
  const text = fs.readFileSync(MANIFEST, 'utf8');
  /** @type {Record<string, Dependencies | undefined>} */
  const manifest = JSON.parse(text.replace(/^\uFEFF/, ''));
  const [indent, newline] = [/^[ \t]+/m.exec(text)?.[0] ?? '  ', text.includes('\r\n') ? '\r\n' : '\n'];
  return { manifest, save: () => fs.writeFileSync(MANIFEST, `${JSON.stringify(manifest, null, indent)}\n`.replaceAll('\n', newline)) };
}

/** @param {Library} library */
const fileOf = (library) => `steadfast-alias-${library}.tgz`;

/**
 * @param {Library} library
 * @param {Dependencies} dependencies
 */
const isAliased = (library, dependencies) => dependencies[library] === `file:${fileOf(library)}` && originalOf(library) in dependencies;

/**
 * @param {Library} library
 * @param {Dependencies} dependencies
 */
function installedVersion(library, dependencies) {
  const name = isAliased(library, dependencies) ? originalOf(library) : library;
  let installed;
  try {
    installed = createRequire(resolve(MANIFEST))(`${name}/${MANIFEST}`);
  } catch (error) {
    throw new Error(`${name} is not installed. Install the dependencies first.`, { cause: error });
  }
  const isSupported = installed.name === library && MAJORS[library].includes(parseInt(installed.version, 10));
  if (!isSupported) throw new Error(`${installed.name} ${installed.version} cannot use Steadfast. Use BullMQ 5, BullMQ 6 or Bull 4.`);
  return String(installed.version).replace(/\+.*/, '');
}

/**
 * It is an archive, because tools treat a linked folder as the app's own source.
 * @param {Library} library
 * @param {string} version
 */
function pack(library, version) {
  const folder = fs.mkdtempSync(join(tmpdir(), 'steadfast-alias-'));
  try {
    for (const [name, text] of Object.entries(filesOf(library, version))) fs.writeFileSync(join(folder, name), text);
    execSync('npm pack', { cwd: folder, stdio: 'pipe' });
    const archive = fs.readdirSync(folder).find((name) => name.endsWith('.tgz')) ?? '';
    fs.copyFileSync(join(folder, archive), fileOf(library));
  } finally {
    fs.rmSync(folder, { recursive: true });
  }
}

/** Each library that the manifest lists, with its section. @param {Record<string, Dependencies | undefined>} manifest */
function listedIn(manifest) {
  const libraries = /** @type {Library[]} */ (Object.keys(MAJORS));
  return libraries.flatMap((library) => {
    const dependencies = SECTIONS.map((section) => manifest[section]).find((it) => it?.[library] !== undefined);
    return dependencies ? [{ library, dependencies }] : [];
  });
}

function alias() {
  const { manifest, save } = openManifest();
  const listed = listedIn(manifest).map((it) => ({ ...it, version: installedVersion(it.library, it.dependencies) }));
  if (listed.length === 0) throw new Error(`${MANIFEST} lists neither bullmq nor bull. If only a dependency uses one, start the app with the flag --import steadfast-bullmq/register.`);
  const isInstalled = (/** @type {Dependencies} */ dependencies) => 'steadfast-bullmq' in { ...manifest.dependencies, ...dependencies };
  if (!listed.every((it) => isInstalled(it.dependencies))) throw new Error(`the dependencies in ${MANIFEST} must include steadfast-bullmq, because the app will load it.`);
  for (const { library, dependencies, version } of listed) {
    pack(library, version);
    if (!isAliased(library, dependencies)) dependencies[originalOf(library)] = `npm:${library}@${version}`;
    dependencies[library] = `file:${fileOf(library)}`;
    console.log(`${library} ${version} will use Steadfast. Commit ${fileOf(library)}.`);
  }
  save();
}

function main() {
  const { values } = parseArgs({ options: { help: { type: 'boolean', short: 'h' } } });
  if (values.help) return console.log(USAGE);
  alias();
  console.log('Now install the dependencies, for example with "npm install". Until then, nothing changes.');
}

try {
  main();
} catch (error) {
  console.error(`steadfast-bullmq-alias: ${/** @type {Error} */ (error).message}`);
  process.exitCode = 1;
}
