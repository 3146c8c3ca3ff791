// Builds the manual of the repository in the working directory: `node site/build.js OUTPUT`. `cargo xtask docs` runs this.

import { execFileSync } from 'node:child_process';
import { cpSync, existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, relative, resolve } from 'node:path';
import { buildSync } from 'esbuild';
import { htmlPath, INDEX, read, readContents, readMoves, sitePath } from './contents.js';
import { indexScript } from './search/extract.js';

/** @import { Page } from './contents.js' */

/** This part of the index is left out of the search, and is optional in llms.txt. */
const CONTRIBUTORS = 'For contributors';
const CODE_OR_LINK = /(`+)[^]*?\1|\]\((?<path>[^\s:#)]+)(?<anchor>#[^\s)]*)?\)/g;

/**
 * @param {string} file
 * @param {string | Buffer} content
 */
function write(file, content) {
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(file, content);
}

/**
 * Copies a linked file that is not a page, and returns its path on the site. With `.txt`, browsers show it instead of downloading it.
 * @param {string} file
 * @param {string} sources
 */
function attach(file, sources) {
  const path = sitePath(file).replace(/(\/|\.md)$/, '') + (/\.(png|svg|jpg|txt)$/.test(file) ? '' : '.txt');
  const listing = () => [`The directory ${file} of the repository contains:\n`, ...readdirSync(file)].join('\n');
  write(join(sources, path), statSync(file).isDirectory() ? listing() : readFileSync(file));
  return path;
}

/**
 * Copies the pages and what they link to, and adjusts the links. Dead links stay as they are; the tests report them.
 * @param {string[]} files
 * @param {string} sources
 */
function copyPages(files, sources) {
  for (const file of files) {
    const text = read(file).replace(CODE_OR_LINK, (match, code, path, anchor = '') => {
      if (code) return match;
      const linked = join(dirname(file), path);
      if (!existsSync(linked)) return match;
      const page = [linked, join(linked, 'README.md')].find((candidate) => files.includes(candidate));
      const target = page ? sitePath(page) + anchor : attach(linked, sources);
      return `](${relative(dirname(sitePath(file)), target)})`;
    });
    write(join(sources, sitePath(file)), text);
  }
}

/**
 * @param {Page[]} pages
 * @param {(part: string) => string} heading
 * @param {(page: Page) => string} entry
 */
function listByPart(pages, heading, entry) {
  return pages.map((page, at) => (page.part === pages[at - 1]?.part ? '' : `\n${heading(page.part)}\n\n`) + `${entry(page)}\n`).join('');
}

/** @param {Page} page */
const linkTo = (page) => `- [${page.title}](${sitePath(page.file)})`;

/** @param {Page[]} pages */
function summary(pages) {
  const list = listByPart(
    pages,
    (part) => `# ${part}`,
    (page) => '  '.repeat(page.depth) + linkTo(page),
  );
  return `# Summary\n\n[Contents](index.md)\n${list}`;
}

/**
 * The format is that of https://llmstxt.org.
 * @param {Page[]} pages
 */
function llmsText(pages) {
  const introduction = read(INDEX).split('\n\n')[1].replaceAll('\n', ' ');
  const list = listByPart(
    pages,
    (part) => `## ${part === CONTRIBUTORS ? 'Optional' : part}`,
    (page) => linkTo(page) + (page.description && `: ${page.description}`),
  );
  return `# Steadfast\n\n> ${introduction}\n${list}`;
}

/** Targets are relative, so that the site works under any path. */
function redirects() {
  const rows = readMoves().map(({ from, to }) => `"/${htmlPath(from)}" = "${relative(dirname(htmlPath(from)), htmlPath(to))}"\n`);
  return `\n[output.html.redirect]\n${rows.join('')}`;
}

/**
 * @param {string} book An empty directory for mdBook's input.
 * @param {string} output
 */
function build(book, output) {
  const here = import.meta.dirname;
  const sources = join(book, 'src');
  const pages = readContents();
  const files = [INDEX, ...pages.map((page) => page.file)];
  copyPages(files, sources);
  write(join(sources, 'SUMMARY.md'), summary(pages));
  write(join(book, 'book.toml'), read(join(here, 'book.toml')) + redirects());
  cpSync(join(here, 'site.css'), join(book, 'site.css'));
  cpSync('crates/ui/src/assets/icon.svg', join(book, 'theme/favicon.svg'));
  buildSync({ entryPoints: [join(here, 'browser.js')], outdir: book, bundle: true, minify: true });
  execFileSync('mdbook', ['build', book, '--dest-dir', output], { stdio: 'inherit', env: { MDBOOK_LOG: 'warn', ...process.env } });

  for (const path of files.map(sitePath)) cpSync(join(sources, path), join(output, path));
  write(join(output, 'llms.txt'), llmsText(pages));
  const searched = pages.filter((page) => page.part !== CONTRIBUTORS);
  write(join(output, 'search-index.js'), indexScript(searched, output));
}

const book = mkdtempSync(join(tmpdir(), 'steadfast-book-'));
try {
  build(book, resolve(process.argv[2]));
} catch (error) {
  console.error(`cannot build the site: ${error instanceof Error ? error.message : error}`);
  process.exitCode = 1;
} finally {
  rmSync(book, { recursive: true });
}
