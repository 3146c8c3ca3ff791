// Prints the first three results for each line of the standard input: `node site/ask.js [SITE] < questions.txt`.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { runInThisContext } from 'node:vm';
import { openIndex } from './search/rank.js';

const site = process.argv[2] ?? 'target/site';
const search = openIndex(runInThisContext(readFileSync(join(site, 'search-index.js'), 'utf8')));
for (const question of readFileSync(0, 'utf8').split('\n').filter(Boolean)) {
  const urls = search(question).map((result) => result.url);
  console.log([question, ...urls.slice(0, 3)].join('\t'));
}
