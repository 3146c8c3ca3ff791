// Compiles src into dist: as ES modules, and into dist/cjs for loaders that only take
// CommonJS, such as Jest's.
//
//   node build.js [PACKAGE OF THE COMPILER]

import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';

const [compiler = 'typescript'] = process.argv.slice(2);
const manifest = createRequire(import.meta.url).resolve(`${compiler}/package.json`);

/** Returns whether the compiler has succeeded. It prints its own errors. */
function compile(project, output, ...flags) {
  const tsc = join(dirname(manifest), 'bin/tsc');
  const args = [tsc, '--project', project, '--outDir', output, ...flags];
  const { status, error } = spawnSync(process.execPath, args, { stdio: 'inherit' });
  if (error) throw error;
  return status === 0;
}

/** The nearest package.json decides the format of a file, so this compiles a copy of the source. */
async function compileAsCommonJs(copy, output) {
  for (const folder of [copy, output]) {
    fs.mkdirSync(folder);
    fs.writeFileSync(join(folder, 'package.json'), '{ "type": "commonjs" }\n');
  }
  for (const name of ['src', 'tsconfig.json']) {
    // On Windows, the `cpSync` of Node.js 22 crashes if a path is not ASCII.
    await fs.promises.cp(name, join(copy, name), { recursive: true, dereference: true });
  }
  return compile(copy, output, '--verbatimModuleSyntax', 'false', '--noCheck');
}

/** An unchanged file stays, because Windows cannot replace a file that another process reads. */
function replaceFile(target, source) {
  const isCurrent =
    fs.existsSync(target) && fs.readFileSync(target).equals(fs.readFileSync(source));
  if (!isCurrent) fs.renameSync(source, target);
}

/** Replaces file by file, because another process may be loading or building the package. */
function replaceFolder(target, source) {
  fs.mkdirSync(target, { recursive: true });
  for (const name of fs.readdirSync(target)) {
    const isStale = !name.startsWith('.') && !fs.existsSync(join(source, name));
    if (isStale) fs.rmSync(join(target, name), { recursive: true, force: true });
  }
  for (const entry of fs.readdirSync(source, { withFileTypes: true })) {
    if (entry.isDirectory()) replaceFolder(join(target, entry.name), join(source, entry.name));
    else replaceFile(join(target, entry.name), join(source, entry.name));
  }
}

process.chdir(dirname(fileURLToPath(import.meta.url)));
fs.mkdirSync('dist', { recursive: true });
const scratch = fs.mkdtempSync('dist/.build-');
try {
  const output = join(scratch, 'output');
  const isCompiled =
    compile('.', output) && (await compileAsCommonJs(join(scratch, 'copy'), join(output, 'cjs')));
  if (isCompiled) replaceFolder('dist', output);
  else process.exitCode = 1;
} finally {
  fs.rmSync(scratch, { recursive: true });
}
