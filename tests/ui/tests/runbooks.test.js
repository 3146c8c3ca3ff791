// Each problem links to its runbook, and the server shows the runbooks.

import assert from 'node:assert/strict';
import { readdirSync } from 'node:fs';
import test, { after, before } from 'node:test';
import { UI, checkPage, open, reloadUntil, text } from '../src/browser.js';
import { COMPLETE, fail, space } from '../src/space.js';

let s;
before(async () => { s = await space('runbooks'); });
after(() => s.close());

/// Follows the link to the runbook in a part of a page, and returns the heading to which it leads.
async function runbookOf(path, part) {
  const { page, close } = await open(path);
  await reloadUntil(page, part, /Runbook|Severity/);
  if (part === '#problems') await page.locator('#problems summary').first().click();
  await page.locator(part).getByRole('link', { name: /^Runbook/ }).first().click();
  await page.waitForURL(/\/runbooks\//);
  const heading = await text(page, 'h1');
  await close();
  return heading;
}

test('a queue without a worker leads to the runbook for backlogs, from every page that reports it', async () => {
  await s.start('invoice-1', { queue: 'invoices' });
  assert.equal(await runbookOf(s.path(), '#problems'), 'Growing backlog');
  assert.equal(await runbookOf(s.path('workflows', 'invoice-1'), '#answer'), 'Growing backlog');
  assert.equal(await runbookOf(s.path('task-queues'), '#wrong'), 'Growing backlog');
  assert.equal(await runbookOf(s.path('task-queues', 'invoices'), '#wrong'), 'Growing backlog');
});

test('workflows and jobs lead to the runbook for their problem', async () => {
  await s.start('declined');
  await s.work(fail('card declined'));
  assert.equal(await runbookOf(s.path('workflows', 'declined'), '#answer'), 'Stuck workflow');

  // The task must stay with its worker while the page loads.
  await s.service.startWorkflowExecution({
    namespace: s.namespace, workflowId: 'changed', requestId: 'changed', workflowType: { name: 'Order' }, taskQueue: { name: 'orders' }, workflowTaskTimeout: { seconds: 120 },
  });
  const { taskToken } = await s.poll('pollWorkflowTaskQueue', { taskQueue: { name: 'orders' } });
  // The cause is NON_DETERMINISTIC_ERROR.
  await s.service.respondWorkflowTaskFailed({ namespace: s.namespace, identity: 'worker-1', taskToken, cause: 24, failure: { message: '[TMPRL1100] Nondeterminism error' } });
  await s.poll('pollWorkflowTaskQueue', { taskQueue: { name: 'orders' } });
  assert.equal(await runbookOf(s.path('workflows', 'changed'), '#answer'), 'Non-determinism error');

  await s.startActivity('export-1');
  await s.workActivity({ failure: { message: 'no such table', applicationFailureInfo: { nonRetryable: true } } });
  assert.equal(await runbookOf(s.path('activities', 'export-1'), '#answer'), 'Failing activity');
});

test('a schedule whose run has failed leads to a runbook', async () => {
  await s.schedule('stock', { interval: [{ interval: { seconds: 86_400 } }] });
  await s.service.patchSchedule({ namespace: s.namespace, scheduleId: 'stock', patch: { triggerImmediately: {} } });
  await s.work(fail('out of stock'), 'stock');
  assert.equal(await runbookOf(s.path('schedules', 'stock'), '#answer'), 'Failing or overdue schedule');
});

test('what is fine has no link to a runbook', async () => {
  await s.start('fine', { queue: 'fine' });
  await s.work(COMPLETE, 'fine');
  const { page, close } = await open(s.path('workflows', 'fine'));
  assert.doesNotMatch(await text(page), /Runbook/);
  await close();
});

test('all runbooks are served, and all their links and anchors lead somewhere', async () => {
  const pages = new Map([['/runbooks', undefined]]);
  const links = [];
  for (const path of pages.keys()) {
    const response = await fetch(UI + path);
    assert.equal(response.status, 200, path);
    const [article] = (await response.text()).match(/<article.*<\/article>/s);
    assert.doesNotMatch(article, /<!--|&lt;!--|<script|\sstyle=/, path);
    pages.set(path, article);
    for (const [, href] of article.matchAll(/href="(?!https:|#i-)([^"]+)"/g)) {
      const link = new URL(href, UI + path);
      links.push(link);
      if (!pages.has(link.pathname)) pages.set(link.pathname, undefined);
    }
  }
  for (const { pathname, hash } of links.filter((link) => link.hash)) {
    assert.ok(pages.get(pathname).includes(` id="${hash.slice(1)}"`), pathname + hash);
  }
  for (const file of readdirSync(new URL('../../../docs/operate/runbooks', import.meta.url))) {
    assert.ok(file === 'README.md' || pages.has(`/runbooks/${file.replace('.md', '')}`), file);
  }
  assert.equal((await fetch(`${UI}/runbooks/nothing`)).status, 404);
  await checkPage('/runbooks', 'runbooks');
  await checkPage('/runbooks/failing-activity', 'runbook');
});

test('a command can be copied', async () => {
  const { page, close } = await open('/runbooks/stuck-workflow', { permissions: ['clipboard-read', 'clipboard-write'] });
  // The button shows its check mark for only a second.
  await page.clock.pauseAt(Date.now() + 3_600_000);
  await page.locator('figure', { hasText: 'SteadfastStuck' }).getByRole('button').click();
  await page.locator('figure use[href="#s-ok"]').waitFor({ state: 'attached' });
  assert.equal(await page.evaluate(() => navigator.clipboard.readText()), "steadfast workflow list --query 'SteadfastStuck = true'");
  await close();
});
