// Checks what the formatter leaves open in the small SDK: long lines, circles between files, and dependencies.
//
//   node small-sdk.js PACKAGE

import { readFileSync, readdirSync } from 'node:fs';
import { dirname, join } from 'node:path';
import ts from 'typescript';

const COLUMNS_MAX = 100;
const [folder] = process.argv.slice(2);

function report(problem) {
  console.error(problem);
  process.exitCode = 1;
}

/** Returns the files that it imports, also for their types alone. */
function checkFile(file) {
  const text = readFileSync(file, 'utf8');
  for (const [index, line] of text.split(/\r?\n/).entries()) {
    if ([...line].length > COLUMNS_MAX) report(`${file}:${index + 1}: the line has more than ${COLUMNS_MAX} columns`);
  }
  const imported = [];
  for (const { fileName } of ts.preProcessFile(text, true, true).importedFiles) {
    if (fileName.startsWith('.')) imported.push(join(dirname(file), fileName.replace(/\.js$/, '.ts')));
    else if (!fileName.startsWith('node:')) report(`${file}: it imports the package ${fileName}`);
  }
  return imported;
}

function checkCircles(imports) {
  const done = new Set();
  const visit = (file, path) => {
    if (path.includes(file)) return report(`a circle of imports: ${[...path.slice(path.indexOf(file)), file].join(' -> ')}`);
    if (done.has(file)) return;
    done.add(file);
    for (const imported of imports.get(file) ?? []) visit(imported, [...path, file]);
  };
  for (const file of imports.keys()) visit(file, []);
}

function checkManifest(file) {
  for (const field of Object.keys(JSON.parse(readFileSync(file, 'utf8')))) {
    if (/dependencies$/i.test(field) && field !== 'devDependencies') report(`${file}: it has ${field}`);
  }
}

const names = readdirSync(join(folder, 'src'), { recursive: true }).filter((name) => name.endsWith('.ts'));
const files = names.sort().map((name) => join(folder, 'src', name));
checkCircles(new Map(files.map((file) => [file, checkFile(file)])));
checkManifest(join(folder, 'package.json'));
