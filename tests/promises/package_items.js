// Prints what an npm package offers, as a JSON list: its programs, its exports, and the names in its declarations.
//
//   node package_items.js PACKAGE
'use strict';
const { readFileSync } = require('node:fs');
const path = require('node:path');
const ts = require('../lint/node_modules/typescript');

const folder = path.resolve(process.argv[2]);
const manifest = require(path.join(folder, 'package.json'));

function isNamed(node) {
  if (ts.isPropertySignature(node) || ts.isMethodSignature(node) || ts.isModuleDeclaration(node)) return true;
  if (!ts.isInterfaceDeclaration(node) && !ts.isFunctionDeclaration(node) && !ts.isTypeAliasDeclaration(node)) return false;
  return ts.isModuleBlock(node.parent) || Boolean(ts.getCombinedModifierFlags(node) & ts.ModifierFlags.Export);
}

/** The dotted names of all that is declared in `node`. */
function declared(node, outer) {
  const names = isNamed(node) ? [...outer, node.name.text] : outer;
  const found = isNamed(node) ? [names.join('.')] : [];
  ts.forEachChild(node, (child) => void found.push(...declared(child, names)));
  return found;
}

const text = readFileSync(path.join(folder, manifest.types), 'utf8');
const declarations = ts.createSourceFile(manifest.types, text, ts.ScriptTarget.Latest, true);
const items = [
  `name ${manifest.name}`,
  ...Object.keys(manifest.bin).map((name) => `bin ${name}`),
  ...Object.keys(require(folder)).map((name) => `export ${name}`),
  ...declared(declarations, []).map((name) => `type ${name}`),
];
console.log(JSON.stringify(items));
