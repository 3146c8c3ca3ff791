// Extracts the text of the built pages for the search.

import { join } from 'node:path';
import { HTMLElement, parse } from 'node-html-parser';
import { htmlPath, read } from '../contents.js';
import { buildIndex } from './rank.js';

/** @import { Page } from '../contents.js' */

/**
 * Splits a page at its headings. The first section has the page's title.
 * @param {string} html
 */
function sectionsOf(html) {
  const main = parse(html, { blockTextElements: { script: false } }).querySelector('main');
  const sections = [];
  for (const element of main?.childNodes.filter((node) => node instanceof HTMLElement) ?? []) {
    const text = element.structuredText.replace(/\s+/g, ' ');
    if (/^H[1-3]$/.test(element.tagName)) sections.push({ anchor: element.id, heading: text, text: '', code: '' });
    else sections[sections.length - 1][element.tagName === 'PRE' ? 'code' : 'text'] += `${text} `;
  }
  return sections;
}

/**
 * The search phrases of each page, by its file.
 * @param {Page[]} pages
 */
function readPhrases(pages) {
  const phrases = new Map(pages.map(({ file }) => [file, /** @type {string[]} */ ([])]));
  const text = read(join(import.meta.dirname, 'phrases.txt')).replace(/^#.*/gm, '');
  for (const block of text.trim().split(/\n(?=\S)/)) {
    const [file, ...lines] = block.trim().split(/\s*\n\s*/);
    const list = phrases.get(file);
    if (!list) throw new Error(`site/search/phrases.txt names "${file}", which is not a searchable page. Correct or remove the entry.`);
    list.push(...lines);
  }
  return phrases;
}

/**
 * The index is a script, because a page that is opened from the disk cannot fetch JSON.
 * @param {Page[]} pages
 * @param {string} site
 */
export function indexScript(pages, site) {
  const phrases = readPhrases(pages);
  const texts = pages.map(({ file, title, description, part }) => {
    const url = htmlPath(file);
    return { url, title, description, part, phrases: phrases.get(file) ?? [], sections: sectionsOf(read(join(site, url))) };
  });
  return `globalThis.searchIndex = ${JSON.stringify(buildIndex(texts))};\n`;
}
