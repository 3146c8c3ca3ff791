// The examples of the manual, with the addresses of a test.

import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';

/// The first block of code in a page of docs/operate that has `words`.
export function example(page, words, replacements = {}) {
  const text = readFileSync(new URL(`../../../docs/operate/${page}`, import.meta.url), 'utf8');
  let code = [...text.matchAll(/```\w*\n(.*?)```/gs)].map(([, block]) => block).find((block) => block.includes(words));
  assert.ok(code, `${page} has no example with ${words}`);
  for (const [written, used] of Object.entries(replacements)) {
    assert.ok(code.includes(written), `the example in ${page} lacks ${written}`);
    code = code.replaceAll(written, used);
  }
  return code;
}

/// The words that follow `command` in an example.
export const argumentsOf = (command, code) => code.split(command)[1].match(/[^\s\\']+/g);
