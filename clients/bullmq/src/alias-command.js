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
/** @typedef {Record<string, any>} Manifest */

const USAGE = `Puts the app in this folder on Steadfast, however it is started: by a bundler, Next.js, Jest, Vitest, Bun or PM2.

Usage: steadfast-bullmq-alias

For bullmq and bull in package.json, it writes a small package that takes the library's name. The library itself stays, as
bullmq-original or bull-original. Afterwards, install the dependencies, and commit the new files.

To remove the alias, restore package.json and the lock file, delete node_modules, and install. That moves no job back.`;

/** The major versions that can use Steadfast. @type {Record<Library, number[]>} */
const MAJORS = { bullmq: [5, 6], bull: [4] };
const SECTIONS = ['dependencies', 'optionalDependencies', 'devDependencies'];
const MANIFEST = 'package.json';

/** Returns the manifest, and a function that writes it in the layout that it had. */
function openManifest() {
  if (!fs.existsSync(MANIFEST)) throw new Error(`${process.cwd()} has no ${MANIFEST}. Run the command in the app's folder.`);
  const text = fs.readFileSync(MANIFEST, 'utf8');
  /** @type {Manifest} */
  const manifest = JSON.parse(text.replace(/^\uFEFF/, ''));
  const [indent, newline] = [/^[ \t]+/m.exec(text)?.[0] ?? '  ', text.includes('\r\n') ? '\r\n' : '\n'];
  return { manifest, save: () => fs.writeFileSync(MANIFEST, `${JSON.stringify(manifest, null, indent)}\n`.replaceAll('\n', newline)) };
}

/**
 * Lock files have the hash of an archive, so one with another content needs another name.
 * @param {Library} library
 * @param {string} version
 */
const fileOf = (library, version) => `steadfast-alias-${library}-${version}.tgz`;

/**
 * @param {Library} library
 * @param {Dependencies} dependencies
 */
const isAliased = (library, dependencies) => dependencies[library].startsWith(`file:steadfast-alias-${library}-`) && originalOf(library) in dependencies;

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
  if (fs.existsSync(fileOf(library, version))) return;
  const folder = fs.mkdtempSync(join(tmpdir(), 'steadfast-alias-'));
  try {
    for (const [name, text] of Object.entries(filesOf(library, version))) fs.writeFileSync(join(folder, name), text);
    execSync('npm pack', { cwd: folder, stdio: 'pipe' });
    const archive = fs.readdirSync(folder).find((name) => name.endsWith('.tgz')) ?? '';
    fs.copyFileSync(join(folder, archive), fileOf(library, version));
  } finally {
    fs.rmSync(folder, { recursive: true });
  }
}

/** Each library with each section that lists it. @param {Manifest} manifest */
function listedIn(manifest) {
  const libraries = /** @type {Library[]} */ (Object.keys(MAJORS));
  const sections = SECTIONS.map((section) => manifest[section] ?? {});
  return libraries.flatMap((library) => sections.filter((it) => library in it).map((dependencies) => ({ library, dependencies })));
}

/**
 * @param {Manifest} manifest
 * @param {{ library: Library, dependencies: Dependencies }} listed
 */
function check(manifest, { library, dependencies }) {
  if (!('steadfast-bullmq' in { ...manifest.dependencies, ...dependencies })) throw new Error(`the dependencies in ${MANIFEST} must include steadfast-bullmq, because the app will load it.`);
  const overrides = { ...manifest.overrides, ...manifest.resolutions, ...manifest.pnpm?.overrides };
  if (library in overrides) throw new Error(`${MANIFEST} overrides ${library}, which would undo the alias. Remove that entry, or use the flag.`);
}

/**
 * A version from the registry is pinned. A fork in a file or a repository stays as it is written.
 * @param {{ library: Library, dependencies: Dependencies, version: string }} listed
 */
function redirect({ library, dependencies, version }) {
  const [written, file] = [dependencies[library], fileOf(library, version)];
  const isFork = /[:/]/.test(written) && !/^(npm|catalog):/.test(written);
  pack(library, version);
  if (!isAliased(library, dependencies)) dependencies[originalOf(library)] = isFork ? written : `npm:${library}@${version}`;
  else if (written !== `file:${file}`) fs.rmSync(written.slice('file:'.length), { force: true });
  dependencies[library] = `file:${file}`;
  console.log(`${library} ${version} will use Steadfast. Commit ${file}.`);
}

function alias() {
  const { manifest, save } = openManifest();
  const listed = listedIn(manifest).map((it) => ({ ...it, version: installedVersion(it.library, it.dependencies) }));
  if (listed.length === 0) throw new Error(`${MANIFEST} lists neither bullmq nor bull. If only a dependency uses one, start the app with the flag --import steadfast-bullmq/register.`);
  listed.forEach((it) => check(manifest, it));
  listed.forEach(redirect);
  save();
  const isHoisted = listed.some(({ library }) => !fs.existsSync(join('node_modules', library))) && fs.existsSync(join('..', '..', 'node_modules'));
  if (manifest.workspaces || isHoisted) console.log('Other packages of this workspace that share the library move to Steadfast too.');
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
