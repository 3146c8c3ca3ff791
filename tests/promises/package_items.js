// Prints what an npm package offers, as a JSON list: its programs, its entry points, its exports, and the names in its types.
//
//   node package_items.js PACKAGE
'use strict';
const { existsSync } = require('node:fs');
const path = require('node:path');
const ts = require('typescript');

const folder = path.resolve(process.argv[2]);
const manifest = require(path.join(folder, 'package.json'));
const sources = path.join(folder, 'src');
// A package in TypeScript is read from its source, so it needs no build.
const isTypeScript = existsSync(path.join(sources, 'index.ts'));
const entry = isTypeScript ? path.join(sources, 'index.ts') : path.join(folder, manifest.types);
const subpaths = Object.keys(manifest.exports).map((name) => path.join(sources, `${name}.ts`));
const entries = [entry, ...subpaths.filter((file) => existsSync(file))];
const program = ts.createProgram(entries, { strict: true, module: ts.ModuleKind.NodeNext, lib: ['lib.es2023.d.ts'], types: ['node'] });
const checker = program.getTypeChecker();
const index = program.getSourceFile(entry);

const resolved = (symbol) => (symbol.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(symbol) : symbol);
const exported = entries.flatMap((file) => checker.getExportsOfModule(checker.getSymbolAtLocation(program.getSourceFile(file))));
const exportedTargets = new Set(exported.map(resolved));

/** Whether this package declares a member, and lets programs use it. */
function isOffered(member) {
  const isOwn = (node) => node.getSourceFile().fileName.startsWith(sources);
  const isHidden = (node) => ts.getCombinedModifierFlags(node) & ts.ModifierFlags.NonPublicAccessibilityModifier;
  return !member.name.startsWith('#') && member.declarations?.some((node) => isOwn(node) && !isHidden(node));
}

/** The types that a type is made of, besides those of its members. */
function partsOf(type) {
  if (type.isUnionOrIntersection()) return type.types;
  const ofSignature = (signature) => [...signature.parameters.map((it) => checker.getTypeOfSymbol(it)), signature.getReturnType()];
  const typeArguments = type.objectFlags & ts.ObjectFlags.Reference ? checker.getTypeArguments(type) : [];
  return [...typeArguments, ...type.getCallSignatures().flatMap(ofSignature)];
}

/** The dotted names of a type's members, also of inherited ones and of those in its parameters, and the strings that it allows. */
function namesIn(type, name) {
  if (type.isStringLiteral()) return [`${name} =${type.value}`];
  const ofMember = (member) => [`${name}.${member.name}`, ...namesInNested(checker.getTypeOfSymbol(member), `${name}.${member.name}`)];
  const members = type.flags & ts.TypeFlags.Object ? type.getProperties().filter(isOffered) : [];
  return [...members.flatMap(ofMember), ...partsOf(type).flatMap((part) => namesInNested(part, name))];
}

/** An exported type is listed under its own name. */
function namesInNested(type, name) {
  return exportedTargets.has(type.aliasSymbol ?? type.symbol) ? [] : namesIn(type, name);
}

function namesOf(symbol, name) {
  const type = symbol.flags & ts.SymbolFlags.Type ? checker.getDeclaredTypeOfSymbol(symbol) : checker.getTypeOfSymbol(symbol);
  return [name, ...namesIn(type, name)];
}

/** What `declare module` adds to another package. */
function namesOfAugmentation({ name, body }) {
  return [name.text, ...body.statements.flatMap((node) => namesOf(checker.getSymbolAtLocation(node.name), `${name.text}.${node.name.text}`))];
}

function exportedValues() {
  if (!isTypeScript) return Object.keys(require(folder));
  const isValue = (symbol) => resolved(symbol).flags & ts.SymbolFlags.Value && !symbol.declarations.some(ts.isTypeOnlyExportDeclaration);
  return exported.filter(isValue).map((symbol) => symbol.name);
}

const types = [
  ...exported.flatMap((symbol) => namesOf(resolved(symbol), symbol.name)),
  ...index.statements.filter(ts.isModuleDeclaration).flatMap(namesOfAugmentation),
];
const items = [
  `name ${manifest.name}`,
  ...Object.keys(manifest.bin ?? {}).map((name) => `bin ${name}`),
  ...Object.keys(manifest.exports).map((name) => `entry ${name}`),
  ...exportedValues().map((name) => `export ${name}`),
  ...types.map((name) => `type ${name}`),
];
console.log(JSON.stringify([...new Set(items)]));
