// Builds the manual's site, and reads it as files and in a browser.

import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import { cpSync, existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { pathToFileURL } from 'node:url';
import axe from 'axe-core';
import { parse } from 'node-html-parser';
import { checkLayout, closePage, newPage } from '../ui/src/browser.js';

const ROOT = join(import.meta.dirname, '../..');
const BUILD = join(ROOT, 'site/build.js');
const scratch = mkdtempSync(join(tmpdir(), 'steadfast-site-'));
const site = join(scratch, 'site');
after(() => rmSync(scratch, { recursive: true }));
const built = spawnSync('node', [BUILD, site], { cwd: ROOT, encoding: 'utf8' });
assert.equal(built.status, 0, built.stderr);

const read = (file) => readFileSync(file, 'utf8');
const urlOf = (path) => new URL(path, pathToFileURL(`${site}/`));
const filesIn = (directory, extension) => readdirSync(directory, { recursive: true }).filter((name) => name.endsWith(extension));
const entriesOf = (file) => read(join(ROOT, file)).match(/^[^#\n].*/gm);
const htmlOf = (link) => link.replace('docs/', '').replace('README', 'index').replace('.md', '.html');

function leadsSomewhere(url) {
  if (!url.href.startsWith(urlOf('').href) || !existsSync(url)) return false;
  return !url.hash || !url.pathname.endsWith('.html') || read(url).includes(` id="${decodeURIComponent(url.hash.slice(1))}"`);
}

const deadLinks = (file, links) =>
  links.filter((link) => !/^\w+:/.test(link) && !leadsSomewhere(new URL(link, urlOf(file)))).map((link) => `${file}: ${link}`);

async function open(t, path, options) {
  const page = await newPage(options);
  t.after(() => closePage(page));
  await page.goto(urlOf(path).href);
  return page;
}

async function search(page, question) {
  await page.getByRole('searchbox').fill(question);
  await page.getByRole('status').getByText(`"${question}"`).waitFor();
  return page.locator('dialog a').evaluateAll((links) => links.map((link) => link.href));
}

test('mdBook has no warnings, such as text that it takes for HTML', () => {
  assert.equal(built.stderr, '');
});

test('a page that the index does not list fails the build', () => {
  cpSync(join(ROOT, 'docs'), join(scratch, 'docs'), { recursive: true });
  writeFileSync(join(scratch, 'docs/guides/forgotten.md'), '# Forgotten\n');
  const { status, stderr } = spawnSync('node', [BUILD, 'other'], { cwd: scratch, encoding: 'utf8' });
  assert.equal(status, 1);
  assert.match(stderr, /does not list docs\/guides\/forgotten.md\n$/);
});

test('no link, anchor or image is dead', () => {
  assert.equal(deadLinks('index.html', ['invented.html', '#invented', '..', 'llms.txt']).length, 3);
  const dead = filesIn(site, '.html').flatMap((file) => {
    const elements = parse(read(urlOf(file))).querySelectorAll('a[href], link[href], [src]');
    const links = elements.map((element) => element.getAttribute('href') ?? element.getAttribute('src'));
    return deadLinks(file, links);
  });
  assert.deepEqual(dead, []);
});

test('llms.txt links to a Markdown copy of each page', () => {
  const text = read(urlOf('llms.txt'));
  assert.match(text, /^# Steadfast\n\n> .+\n(\n## .+\n\n(- \[.+\n)+)+$/);
  const links = [...text.matchAll(/\]\((.+?)\)/g)].map(([, link]) => link);
  assert.deepEqual(deadLinks('llms.txt', links), []);
  for (const file of filesIn(join(ROOT, 'docs'), '.md').filter((name) => name !== 'README.md')) {
    const copy = file.replace('README', 'index');
    assert.ok(links.includes(copy), file);
    const withoutTargets = (path) => read(path).replace(/\]\(.+?\)/g, ']');
    assert.equal(withoutTargets(urlOf(copy)), withoutTargets(join(ROOT, 'docs', file)));
  }
  assert.ok(text.indexOf('(internals/') > text.indexOf('\n## Optional\n'));
});

test('each link in a released program leads to its heading', async (t) => {
  const page = await open(t, 'index.html');
  await page.route(/\.(css|js)$/, (route) => route.abort());
  for (const entry of entriesOf('tests/promises/released/manual-links.txt')) {
    const [link, target = link] = entry.split(' ').map((path) => urlOf(htmlOf(path)));
    assert.ok(leadsSomewhere(target), entry);
    if (link === target) continue;
    await page.goto('about:blank');
    await page.goto(link.href, { waitUntil: 'commit' });
    await page.waitForURL(target.href, { waitUntil: 'commit' });
  }
});

test('the first result answers at least 90% of the everyday questions', async (t) => {
  const page = await open(t, 'index.html');
  await page.getByRole('button', { name: 'Search' }).click();
  const questions = entriesOf('tests/site/questions.txt').map((line) => line.split(' | '));
  const missed = [];
  for (const [question, answers] of questions) {
    const found = await search(page, question);
    assert.ok(!found.some((url) => url.includes('/internals/')), question);
    if (!answers.split(' ').some((answer) => found[0]?.startsWith(urlOf(`${answer}.html`).href))) missed.push(`${question}: ${found[0]}`);
  }
  t.diagnostic(`${questions.length - missed.length} of ${questions.length}`);
  assert.ok(missed.length <= questions.length / 10, missed.join('\n'));
});

test('the search works by keyboard, forgives typos, and agrees with ask.js', async (t) => {
  const page = await open(t, 'operate/runbooks/upgrade.html');
  await page.keyboard.press('/');
  assert.deepEqual(await search(page, '<qqzzqq>'), []);
  for (const word of ['pgbounser', 'pgbou']) assert.match((await search(page, word))[0], /postgresql/);
  await page.getByRole('searchbox').clear();
  await page.keyboard.type('backup?');
  await page.keyboard.press('ArrowLeft');
  assert.equal(await page.getByRole('searchbox').inputValue(), 'backup?');
  await page.keyboard.press('Enter');
  const printed = execFileSync('node', [join(ROOT, 'site/ask.js'), site], { input: 'backup?', encoding: 'utf8' });
  await page.waitForURL(urlOf(printed.split('\t')[1]).href);
});

test('pages fit each width, and axe-core finds nothing', async (t) => {
  const violations = async (page) => {
    const results = await page.evaluate(() => window.axe.run({ preload: false }));
    return results.violations.flatMap(({ id, nodes }) => nodes.map((node) => `${id}: ${node.html}`));
  };
  for (const [colorScheme, width] of [['light', 1440], ['dark', 1440], ['dark', 390]]) {
    const page = await open(t, 'guides/retries-and-timeouts.html', { colorScheme, viewport: { width, height: 900 } });
    await page.evaluate(axe.source);
    assert.deepEqual(await violations(page), []);
    await page.keyboard.press('/');
    await search(page, 'job timeout');
    assert.deepEqual(await violations(page), []);
  }
  const page = await open(t, 'reference/metrics.html', { viewport: { width: 390, height: 900 } });
  await checkLayout(page, 'site');
  await page.getByRole('button', { name: 'Table of Contents', expanded: false }).press('Enter');
  await page.getByRole('navigation').getByRole('link', { name: 'Install' }).click();
  await page.waitForURL(urlOf('start/install.html').href);
});
