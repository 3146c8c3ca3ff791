// How pages show users' data: JSON, progress, summaries and names.

import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { after, test } from 'node:test';
import { checkAccessibility } from '../src/accessibility.js';
import { checkLayout, open, reloadUntil, text } from '../src/browser.js';
import { queueOf } from '../src/jobs.js';
import { COMPLETE, space } from '../src/space.js';

const s = await space('data');
after(() => s.close());
const queue = queueOf(s, 'exports');
const ORDER = { customer: '<b>"Ann"</b>, \\', items: [{ qty: 2, sku: 'A-1' }, [], {}], paid: null };

async function openJob(data) {
  const id = await queue.work('progress', { progress: 7 }, `{"name":"export","data":${data}}`);
  const opened = await open(queue.path('jobs', id), { permissions: ['clipboard-read', 'clipboard-write'] });
  return { ...opened, id, pre: opened.page.locator('pre[data-source]').first() };
}

async function copied(page) {
  // The button shows its outcome for only a second, which a poll can miss, so the page itself records it.
  await page.evaluate(() => {
    window.copyOutcome = new Promise((resolve) => {
      const observer = new MutationObserver((changes) => {
        const icon = changes.find(({ target }) => target.matches('.copy use'))?.target;
        if (icon) resolve(icon.getAttribute('href'));
      });
      observer.observe(document.body, { subtree: true, attributeFilter: ['href'] });
    });
  });
  await page.getByRole('button', { name: 'Copy data' }).click();
  assert.equal(await page.evaluate(() => window.copyOutcome), '#s-ok');
  return page.evaluate(() => (window.hiddenClipboard ?? navigator.clipboard).readText());
}

test('JSON is indented and coloured, and stays folded while the progress rises', async () => {
  const { page, pre, id, close } = await openJob(JSON.stringify(ORDER));
  assert.equal(await pre.innerText(), JSON.stringify(ORDER, null, 2));
  const colours = await pre.locator('[class^=json]').evaluateAll((tokens) => tokens.map((token) => getComputedStyle(token).color));
  assert.equal(new Set(colours).size, 3);
  assert.equal(await page.locator('#answer:not(.why)').getAttribute('aria-label'), 'What is it doing?');
  await checkLayout(page, 'job-with-progress');
  await checkAccessibility(page);

  await page.getByRole('button', { name: 'Fold "items"' }).click();
  await queue.call('progress', { id, progress: 64 });
  await page.locator('progress[value="64"]').waitFor();
  assert.match(await pre.innerText(), /"items": \[ 3 items \],/);
  assert.equal(await copied(page), JSON.stringify(ORDER));

  await queue.call('changeData', { id, data: { changed: true } });
  await page.locator('.json-key', { hasText: 'changed' }).waitFor();
  await close();
});

test('numbers keep their digits, and copying works without HTTPS', async () => {
  const data = '{"2":9007199254740993,"1":1.10}';
  const { page, pre, close } = await openJob(data);
  assert.equal(await pre.innerText(), '{\n  "2": 9007199254740993,\n  "1": 1.10\n}');
  await page.evaluate(() => {
    window.hiddenClipboard = navigator.clipboard;
    Object.defineProperty(navigator, 'clipboard', { value: undefined });
  });
  assert.equal(await copied(page), data);
  await close();
});

for (const [shape, value] of Object.entries({ 'many values': Array(1_000_000).fill(1), 'one string': 'x'.repeat(2_000_000) })) {
  test(`2 MB in ${shape} are drawn in parts, and copied whole`, async () => {
    const data = JSON.stringify({ value, last: 'the end' });
    const { page, pre, close } = await openJob(data);
    await page.getByRole('button', { name: 'Show all' }).click();
    await pre.getByText('the end').waitFor();
    const { length } = await pre.innerText();
    assert.ok(length < 10_000);
    await pre.getByRole('button', { name: /more/ }).last().click();
    assert.ok((await pre.innerText()).length > length);
    assert.ok((await copied(page)) === data);
    await close();
  });
}

test('a run shows its summary and details, and says once that it has completed', async () => {
  const json = (value) => ({ metadata: { encoding: Buffer.from('json/plain') }, data: Buffer.from(JSON.stringify(value)) });
  await s.service.startWorkflowExecution({
    namespace: s.namespace, workflowId: 'order-1', workflowType: { name: 'Order' }, taskQueue: { name: 'orders' }, requestId: randomUUID(),
    input: { payloads: [json(ORDER)] },
    userMetadata: { summary: json('Order of **Ann** <img src=x>'), details: json('# Items\n- one\n- two') },
  });
  await s.work(COMPLETE);
  const { page, close } = await open(s.path('workflows', 'order-1'));
  assert.equal(await text(page, '#summary'), 'Order of Ann <img src=x>');
  assert.deepEqual(await page.locator('#details li').allInnerTexts(), ['one', 'two']);
  assert.equal((await text(page)).split('Steps')[0].match(/completed/gi).length, 1);
  await checkLayout(page, 'workflow-with-summary');
  await checkAccessibility(page);
  await close();
});

test('a direction control in a name does not reverse the sentence after it', async () => {
  await queueOf(s, 'a\u2069\u2069\u202eb').work('fail', { error: 'no' });
  const { page, close } = await open(s.path());
  await reloadUntil(page, '#problems', /Failed/);
  await page.locator('#problems summary').click();
  const [first, second] = await page.locator('#problems p', { hasText: 'has failed' }).evaluate((sentence) => {
    const words = [...sentence.childNodes].find((node) => node.data?.includes('has failed'));
    return [1, 2].map((at) => {
      const letter = new Range();
      letter.setStart(words, at);
      letter.setEnd(words, at + 1);
      return letter.getBoundingClientRect().x;
    });
  });
  assert.ok(first < second);
  await close();
});
