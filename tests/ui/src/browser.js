// A browser, and checks that every page must pass.

import assert from 'node:assert/strict';
import { mkdir } from 'node:fs/promises';
import { after, before } from 'node:test';
import { setTimeout } from 'node:timers/promises';
import { chromium } from 'playwright-core';
import { checkAccessibility } from './accessibility.js';
import { PATIENCE_MS, until } from './until.js';

export const UI = process.env.STEADFAST_UI ?? 'http://127.0.0.1:8233';
/// A wide screen, a small laptop and a phone.
export const WIDTHS = [1440, 1024, 390];
const PAGE_BYTES_MAX = 150_000;
const CLOSE_WAIT_MS = 3000;

let browser;
before(async () => {
  browser = await chromium.launch({ executablePath: process.env.CHROMIUM });
});
after(() => browser?.close());

/// An empty page, in a context of its own.
export async function newPage(options = {}) {
  const context = await browser.newContext({ viewport: { width: 1440, height: 900 }, timezoneId: 'Europe/Berlin', ...options });
  context.setDefaultTimeout(PATIENCE_MS);
  return context.newPage();
}

/// Runs in the browser. A page takes slow answers for costly ones: after two that took a second, it would not update itself for 100 seconds.
function hideCost() {
  const { get } = Headers.prototype;
  Headers.prototype.get = function (name) {
    return name === 'server-timing' ? null : get.call(this, name);
  };
}

/// Opens a page of the UI. Errors in the browser's console fail the test that calls `close`.
export async function open(path, options = {}) {
  const page = await newPage(options);
  // Without it, the script reads the first page again in the browser's zone.
  await page.context().addCookies([{ name: 'zone', value: 'Europe%2FBerlin', url: UI }]);
  await page.context().addInitScript(hideCost);
  const errors = [];
  page.on('console', (message) => message.type() === 'error' && errors.push(message.text()));
  page.on('pageerror', (error) => errors.push(String(error)));
  const response = await page.goto(UI + path);
  return {
    page,
    response,
    close: async () => {
      await closePage(page);
      assert.deepEqual(errors, []);
    },
  };
}

/// Closes a page with its context. On a busy machine, Chromium may never confirm that, and Playwright has no timeout for it.
export const closePage = (page) => Promise.race([page.context().close(), setTimeout(CLOSE_WAIT_MS, undefined, { ref: false })]);

/// A click returns when the next page begins to arrive, so this waits for the rest of it.
export async function text(page, selector = 'main') {
  await page.waitForLoadState();
  return page.locator(selector).innerText();
}

export async function showAllFilters(page) {
  await page.waitForLoadState();
  if ((await page.locator('.search details').getAttribute('open')) === null) await page.getByText('More filters').click();
}

/// Opens the page again until a part of it matches. Pages leave out numbers that take long to count.
export const reloadUntil = (page, selector, pattern) =>
  until(async () => {
    await page.waitForLoadState();
    const parts = await page.locator(selector).allInnerTexts();
    if (pattern.test(parts.join(' '))) return true;
    await page.reload();
  }, `${pattern} in ${selector}`);

/// Checks what holds for every page, and takes pictures of it if SCREENSHOTS is set. `filled` waits for what the script adds.
export async function checkPage(path, name, options = {}, filled = () => {}) {
  const { page, response, close } = await open(path, options);
  await filled(page);
  const html = await response.text();
  assert.equal(response.status(), 200, path);
  assert.ok(html.length < PAGE_BYTES_MAX, `${path} has ${html.length} bytes`);
  assert.ok(!/<[^>]+\sstyle=/.test(html), `${path} has a style attribute`);
  const unlabelled = await page.evaluate(() =>
    [...document.querySelectorAll('input:not([type=hidden]), select, textarea')]
      .filter((field) => !field.labels?.length && !field.ariaLabel)
      .map((field) => field.outerHTML),
  );
  assert.deepEqual(unlabelled, [], `${path} has fields without a label`);
  await checkLayout(page, name);
  await checkAccessibility(page);
  await close();
}

/// Checks an open page at all widths, light and dark.
export async function checkLayout(page, name) {
  const path = page.url();
  for (const colorScheme of ['light', 'dark']) {
    await page.emulateMedia({ colorScheme });
    for (const width of WIDTHS) {
      await page.setViewportSize({ width, height: 900 });
      const tooWide = await page.evaluate(() => document.documentElement.scrollWidth > document.documentElement.clientWidth);
      assert.ok(!tooWide, `${path} scrolls sideways at ${width} px`);
      const covered = await page.evaluate(() => {
        const boxes = [...document.querySelectorAll('.tl-grid text')].map((label) => label.getBoundingClientRect());
        const shown = boxes.filter((box) => box.width > 0).sort((a, b) => a.left - b.left);
        return shown.some((box, index) => box.right > shown[index + 1]?.left);
      });
      assert.ok(!covered, `${path} has texts on the time axis that cover each other at ${width} px`);
      if (process.env.SCREENSHOTS) {
        await mkdir(process.env.SCREENSHOTS, { recursive: true });
        await page.screenshot({ path: `${process.env.SCREENSHOTS}/${name}-${width}-${colorScheme}.png`, fullPage: true });
      }
    }
  }
}
