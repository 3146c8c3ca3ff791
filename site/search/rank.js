// Ranks pages for a question. A page's score is the sum of five BM25 scores: of its outline, its whole text, its best section,
// its best search phrase, and all its phrases together (its expansion).

import MiniSearch from 'minisearch';
import { pairsOf, synonymsOf, termsOf } from './words.js';

/**
 * @typedef {{ anchor: string, heading: string, text: string, code: string }} Section
 * @typedef {{ url: string, title: string, description: string, part: string, phrases: string[], sections: Section[] }} PageText
 * @typedef {{ url: string, title: string, part: string, heading: string, excerpt: string }} Result
 * @typedef {ReturnType<typeof buildIndex>} Index
 */

const SYNONYM_WEIGHT = 0.8;
const PAIR_WEIGHT = 0.15;
/** These pages repeat the topics of the guides. An everyday question should find the guide first. */
const PAGE_WEIGHTS = [
  { pattern: /^(reference|repository)\/|glossary/, weight: 0.75 },
  { pattern: /^(migrate|operate\/runbooks)\/|small-sdk/, weight: 0.87 },
];
const INTRODUCTION_LENGTH = 400;
const RESULTS_MAX = 10;
const EXCERPT_LENGTH_MAX = 220;

/** @type {import('minisearch').Options} */
const OPTIONS = {
  fields: ['text'],
  tokenize(text) {
    const terms = termsOf(text);
    return [...terms, ...pairsOf(terms)];
  },
  searchOptions: { bm25: { k: 2.5, b: 0.5, d: 0 }, tokenize: (term) => [term] },
};

/**
 * Headings count four times. In a boosted field of their own, a common word that is rare in headings would decide the result.
 * @param {string} heading
 */
const emphasized = (heading) => `${heading} `.repeat(4);

/** @param {PageText} page */
const phrasesOf = (page) => [page.title, ...page.phrases];

/** @param {PageText[]} texts */
export function buildIndex(texts) {
  const outlines = new MiniSearch(OPTIONS);
  const pages = new MiniSearch(OPTIONS);
  const sections = new MiniSearch(OPTIONS);
  const phrases = new MiniSearch(OPTIONS);
  const expansions = new MiniSearch(OPTIONS);
  for (const page of texts) {
    const [first, ...rest] = page.sections;
    const headings = [`${page.title} ${first.heading} ${page.description}`, ...rest.map((section) => section.heading)];
    const bodies = page.sections.map(({ text, code }, at) => emphasized(headings[at]) + text + code);
    outlines.add({ id: page.url, text: [...headings, first.heading, first.text.slice(0, INTRODUCTION_LENGTH)].join(' ') });
    pages.add({ id: page.url, text: bodies.join(' ') });
    sections.addAll(page.sections.map(({ anchor }, at) => ({ id: `${page.url}#${anchor}`, text: `${page.title} ${bodies[at]}` })));
    phrases.addAll(phrasesOf(page).map((text, at) => ({ id: `${page.url}#${at}`, text })));
    expansions.add({ id: page.url, text: phrasesOf(page).join(' ') });
  }
  return { texts, levels: [outlines, pages, sections, phrases, expansions].map((level) => level.toJSON()) };
}

/**
 * The score of each document for one term. Of the term and its synonyms, only the best match counts.
 * @param {MiniSearch} index
 * @param {string} term
 */
function scoreTerm(index, term) {
  const synonyms = synonymsOf(term).flatMap((word) => index.search(word, { boostTerm: () => SYNONYM_WEIGHT }));
  const hits = [...index.search(term), ...synonyms];
  return new Map(hits.sort((a, b) => a.score - b.score).map((hit) => [hit.id, hit.score]));
}

/**
 * A word that no page has is probably unfinished or mistyped.
 * @param {MiniSearch} index
 * @param {string} term
 */
function corrected(index, term) {
  if (scoreTerm(index, term).size > 0) return term;
  const similar = index.search(term, { prefix: true, fuzzy: term.length > 4 && 1 }).flatMap((hit) => hit.terms);
  return similar.find((word) => !word.includes('+')) ?? term;
}

/**
 * Adds up the terms' scores. MiniSearch's own sum is multiplied by the number of matching terms, which favours long pages.
 * @param {MiniSearch} index
 * @param {string[]} terms
 * @returns {(id: string) => number}
 */
function scoreTerms(index, terms) {
  const words = [...new Set(terms)].map((term) => scoreTerm(index, term));
  const pairs = pairsOf(terms).map((pair) => new Map(index.search(pair).map((hit) => [hit.id, hit.score * PAIR_WEIGHT])));
  return (id) => [...words, ...pairs].reduce((sum, scores) => sum + (scores.get(id) ?? 0), 0);
}

/**
 * The text from the sentence that has most of the terms.
 * @param {string} text
 * @param {string[]} terms
 */
function excerptOf(text, terms) {
  const sentences = text.split(/(?<=[.?]) /);
  const counts = sentences.map(termsOf).map((found) => terms.filter((term) => found.includes(term)).length);
  const rest = sentences.slice(counts.indexOf(Math.max(...counts))).join(' ');
  return rest.length > EXCERPT_LENGTH_MAX ? rest.slice(0, EXCERPT_LENGTH_MAX).replace(/ \S*$/, ' …') : rest;
}

/**
 * @param {Index} index
 * @returns {(question: string) => Result[]}
 */
export function openIndex(index) {
  const levels = index.levels.map((stored) => MiniSearch.loadJS(stored, OPTIONS));
  const [, pages, , , expansions] = levels;
  return (question) => {
    const terms = termsOf(question).map((term) => (expansions.search(term).length > 0 ? term : corrected(pages, term)));
    const [outlineScore, pageScore, sectionScore, phraseScore, expansionScore] = levels.map((level) => scoreTerms(level, terms));
    const ranked = index.texts.map((page) => {
      const scores = page.sections.map((section) => sectionScore(`${page.url}#${section.anchor}`));
      const best = Math.max(...scores);
      const weight = PAGE_WEIGHTS.find(({ pattern }) => pattern.test(page.url))?.weight ?? 1;
      const bestPhrase = Math.max(...phrasesOf(page).map((_, at) => phraseScore(`${page.url}#${at}`)));
      const score = weight * (outlineScore(page.url) + pageScore(page.url) + best + bestPhrase + expansionScore(page.url));
      return { page, section: page.sections[scores.indexOf(best)], score };
    });
    return ranked
      .filter(({ score }) => score > 0)
      .sort((a, b) => b.score - a.score)
      .slice(0, RESULTS_MAX)
      .map(({ page, section }) => ({
        url: `${page.url}#${section.anchor}`,
        title: page.title,
        part: page.part,
        heading: section === page.sections[0] ? '' : section.heading,
        excerpt: excerptOf(section.text, terms),
      }));
  };
}
