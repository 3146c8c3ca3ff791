// The list of workflows: filter, sort, page, search, columns, downloads, and any characters anywhere.

import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { checkPage, open, reloadUntil, text, UI } from '../src/browser.js';
import { ATTRIBUTES, COMPLETE, fail, HOSTILE_IDS, runActivity, space, startChild } from '../src/space.js';

let s;
before(async () => {
  s = await space('lists', ATTRIBUTES);
  for (let i = 0; i < 53; i++) await s.start(`order-${100 + i}`, { OrderTotal: i, Country: ['DE', 'AT'][i % 2] });
  await s.start('loan-1', { type: 'LoanApproval', Parcels: 3 });
  await s.work(COMPLETE); // order-100
  await s.work(fail('limit of the card reached')); // order-101
  await s.work(startChild('ship-102')); // order-102
});
after(() => s.close());

const ids = async (page) => {
  await page.waitForLoadState();
  return page.locator('#rows a.id').allTextContents();
};
const address = (query) => s.path(`workflows?${new URLSearchParams(query)}`);
/// Where a search leads.
const found = async (q) => {
  const response = await fetch(`${UI}${address({ q })}`, { redirect: 'manual' });
  return decodeURIComponent(response.headers.get('location')).replace(s.path('workflows'), '');
};

test('pages have their own addresses', async () => {
  const { page, close } = await open(s.path('workflows'));
  const first = await ids(page);
  assert.equal(first.length, 50);
  await reloadUntil(page, 'main', /1 to 50 of 54/);
  await page.click('text=Older');
  await reloadUntil(page, 'main', /51 to 54 of 54/);
  const second = await ids(page);
  assert.equal(new Set([...first, ...second]).size, 54);
  await page.goto(page.url());
  assert.deepEqual(await ids(page), second);
  await page.click('text=Newer');
  assert.deepEqual(await ids(page), first);
  await close();
});

test('headings sort, in both directions', async () => {
  const { page, close } = await open(address({ column: 'OrderTotal' }));
  await page.click('th >> text=OrderTotal');
  assert.deepEqual((await ids(page)).slice(0, 2), ['order-152', 'order-151']);
  assert.equal((await page.locator('th[aria-sort=descending]').innerText()).trim(), 'OrderTotal');
  await page.click('th >> text=OrderTotal');
  assert.deepEqual((await ids(page)).slice(0, 2), ['order-100', 'order-101']);
  for (const heading of ['Workflow', 'Type', 'Started', 'Took']) {
    await page.click(`th >> text=${heading}`);
    assert.equal((await ids(page)).length, 50, heading);
  }
  await close();
});

test('conditions are added by links and forms, and removed', async () => {
  const { page, close } = await open(s.path('workflows'));
  await page.click('a:text-is("Country")');
  await page.click('form a.tag >> text=AT');
  assert.equal(await page.inputValue('#f'), "Country = 'AT'");
  assert.equal((await ids(page)).length, 26);
  await page.click('text=more…');
  await page.click('a:text-is("OrderTotal")');
  await page.selectOption('#operator', '>');
  await page.fill('#value', '48');
  await page.click('text="Add"');
  assert.equal(await page.inputValue('#f'), "Country = 'AT' AND OrderTotal > 48");
  assert.deepEqual((await ids(page)).sort(), ['order-149', 'order-151']);
  await page.click('a.tag >> text=Country');
  assert.equal(await page.inputValue('#f'), 'OrderTotal > 48');
  await page.fill('#f', "WorkflowType = 'LoanApproval' OR OrderTotal = 7");
  await page.press('#f', 'Enter');
  assert.deepEqual((await ids(page)).sort(), ['loan-1', 'order-107']);
  await close();
});

test('tabs count and filter by status', async () => {
  const { page, close } = await open(s.path('workflows'));
  // The child has no worker. The list hides it, but not its problem.
  await reloadUntil(page, '#counts', /Running 52.*Stuck 1/s);
  const tabs = await page.locator('#counts a').allInnerTexts();
  assert.deepEqual(tabs.map((text) => text.trim()), ['All 54', 'Running 52', 'Stuck 1', 'Completed 1', 'Failed 1']);
  await page.click('#counts >> text=Failed');
  assert.deepEqual(await ids(page), ['order-101']);
  // The other tabs stay, with their counts.
  await reloadUntil(page, '#counts', /Running 52/);
  await close();
});

test('a refused filter keeps its text and says what was meant', async () => {
  const { page, close } = await open(address({ query: "Contry = 'AT'" }));
  assert.equal(await page.inputValue('#f'), "Contry = 'AT'");
  assert.match(await page.innerText('#f-err'), /no search attribute Contry.*Did you mean Country = 'AT'/);
  await page.click('#f-err a');
  assert.equal((await ids(page)).length, 26);
  await page.goto(`${UI}${address({ query: 'Country = AT' })}`);
  await page.click('#f-err a');
  assert.equal((await ids(page)).length, 26);
  await page.goto(`${UI}${address({ query: "Country = 'AT" })}`);
  assert.match(await page.innerText('#f-err'), /error at character/);
  await close();
});

test('a page token of another list leads to the first page', async () => {
  const { page, close } = await open(address({ after: 'abcdef', page: 1 }));
  assert.equal(page.url(), UI + s.path('workflows'));
  await close();
});

test('the search finds ids, a part of them, and filters', async () => {
  assert.equal(await found('order-107'), '/order-107');
  const described = await s.service.describeWorkflowExecution({ namespace: s.namespace, execution: { workflowId: 'order-107' } });
  const { runId } = described.workflowExecutionInfo.execution;
  assert.equal(await found(runId), `/order-107/${runId}`);
  assert.equal(await found('order-14'), s.path('find?q=order-14'));
  assert.equal(await found("OrderTotal = 3 OR Country = 'X'"), "?query=OrderTotal = 3 OR Country = 'X'");
  const { page, close } = await open(address({ q: 'order-14' }));
  await page.locator('#progress a[data-go-on]').waitFor({ state: 'detached' });
  assert.equal(await page.locator('[data-found] tr').count(), 10);
  await close();
});

test('child workflows are hidden, and counted at their parents', async () => {
  const { page, close } = await open(address({ query: 'OrderTotal = 2' }));
  assert.deepEqual(await ids(page), ['order-102']);
  await page.click('text=+ 1 child');
  assert.deepEqual(await ids(page), ['ship-102']);
  await page.goto(`${UI}${address({ query: "WorkflowType = 'Shipment'" })}`);
  assert.match(await page.innerText('.none'), /1 child workflow does/);
  await page.click('text=Show them');
  assert.deepEqual(await ids(page), ['ship-102']);
  await close();
});

test('the way back from a workflow leads to the filtered list', async () => {
  const { page, close } = await open(address({ query: 'OrderTotal = 2' }));
  await page.click('#rows >> text=order-102');
  // The script adds the filter to the link.
  await page.waitForLoadState();
  await page.click('.crumb a');
  await page.waitForURL(/query=/);
  assert.deepEqual(await ids(page), ['order-102']);
  await close();
});

test('each example of the filter syntax is a valid filter', async () => {
  const { page, close } = await open(s.path('workflows?syntax=1'));
  const links = await page.locator('#syntax td a').evaluateAll((links) => links.map((link) => link.getAttribute('href')));
  assert.equal(links.length, await page.locator('#syntax tbody tr').count());
  assert.notEqual(links.length, 0);
  for (const link of links) {
    const list = await (await fetch(UI + link)).text();
    assert.ok(list.includes('id="f"') && !list.includes('f-err'), link);
  }
  await close();
});

test('an empty list says why', async () => {
  const { page, close } = await open(address({ query: "WorkflowType = 'LoanAproval'" }));
  assert.match(await page.innerText('.none'), /There is no type LoanAproval. Did you mean LoanApproval\? It has 1/);
  await page.click('.none a');
  assert.deepEqual(await ids(page), ['loan-1']);
  await close();
});

test('workflows that wait for a worker are stuck, too', async () => {
  const h = await space('unserved');
  await h.start('order-1', { queue: 'payments' });
  await h.start('order-2', { queue: 'payments' });
  const { page, close } = await open(h.path('workflows'));
  // Just after its start, the server gives workers time to connect again.
  await reloadUntil(page, '#counts', /Stuck\s+2/);
  assert.equal(await page.locator('nav.tabs >> text=Stuck').count(), 1);
  await page.click('#counts >> text=Stuck 2');
  assert.deepEqual((await ids(page)).sort(), ['order-1', 'order-2']);
  assert.match(await text(page, '#unserved'), /No worker is polling payments; 2 workflows are waiting/);
  await page.click('#unserved >> text=2 workflows');
  assert.deepEqual((await ids(page)).sort(), ['order-1', 'order-2']);
  await close();
  await h.close();
});

test('stuck workflows have a tab, and are retried from there', async () => {
  const h = await space('stuck', ATTRIBUTES);
  await h.start('order-1');
  await h.start('order-2');
  await h.work(runActivity({ initialInterval: { nanos: 1e6 }, backoffCoefficient: 1 }));
  for (let i = 0; i < 6; i++) await h.workActivity({ failure: { message: '503', applicationFailureInfo: { type: 'Http' } } });
  const { page, close } = await open(h.path('workflows'));
  await page.click('#counts >> text=Stuck 1');
  assert.deepEqual(await ids(page), ['order-1']);
  assert.match(await page.innerText('#rows'), /Stuck\s+order-1.*reserveStock/s);
  await checkPage(h.path(`workflows${new URL(page.url()).search}`), 'workflows-stuck');
  await page.check('#rows input');
  await page.click('text=Retry now…');
  assert.equal(await page.inputValue('[name=activity]'), 'reserveStock');
  assert.match(await page.innerText('main'), /reserveStock\s+Http: 503\s+1/);
  await close();
  await h.close();
});

test('a page that is read again counts new workflows, and has those that have closed', async () => {
  const since = new Date().toISOString();
  const read = async (query) => (await fetch(`${UI}${address({ query, since })}`)).text();
  const execution = { workflowId: 'late-1' };
  await s.start('late-1', { type: 'Late' });
  assert.match(await read("WorkflowType = 'Late'"), /1 new since/);
  await s.service.terminateWorkflowExecution({ namespace: s.namespace, workflowExecution: execution });
  // They have left the list, but an open page still shows their rows.
  assert.match(await read("WorkflowType = 'Late' AND ExecutionStatus = 'Running'"), /Terminated<.*late-1</);
  await s.service.deleteWorkflowExecution({ namespace: s.namespace, workflowExecution: execution });
});

test('an open list stays as it is: rows change in place, and new ones are counted', async () => {
  const h = await space('live', ATTRIBUTES);
  for (let i = 0; i < 3; i++) await h.start(`order-${i}`);
  const { page, close } = await open(h.path(`workflows?${new URLSearchParams({ query: "ExecutionStatus = 'Running'" })}`));
  const before = await ids(page);
  await h.service.terminateWorkflowExecution({ namespace: h.namespace, workflowExecution: { workflowId: 'order-1' } });
  await h.start('order-new');
  await page.waitForSelector('#new a');
  await page.waitForFunction(() => /Terminated\s+order-1/.test(document.querySelector('#rows').innerText));
  assert.deepEqual(await ids(page), before);
  await close();
  await h.close();
});

test('files have all rows', async () => {
  const csv = await (await fetch(`${UI}${s.path('workflows.csv?column=OrderTotal')}`)).text();
  const lines = csv.trim().split('\r\n');
  assert.equal(lines[0], 'WorkflowId,RunId,WorkflowType,ExecutionStatus,StartTime,CloseTime,TaskQueue,OrderTotal');
  assert.ok(lines.length >= 55);
  assert.match(csv, /^order-100,.*,completed,.*,orders,0\r$/m);
  const rows = await (await fetch(`${UI}${s.path("workflows.json?query=Country='AT'")}`)).json();
  assert.equal(rows.length, 26);
  assert.equal(rows[0].SearchAttributes.Country, 'AT');
});

test('saved views are tabs for everyone', async () => {
  const { page, close } = await open(address({ query: 'OrderTotal > 50', column: 'Country', sort: 'OrderTotal' }));
  await page.click('text=Save this view');
  await page.fill('#name', '<b>Large</b> & "odd"');
  await page.click('text="Save"');
  await page.click('nav >> text=All');
  await page.click('nav >> text=<b>Large</b>');
  assert.equal(await page.inputValue('#f'), 'OrderTotal > 50');
  assert.deepEqual(await ids(page), ['order-151', 'order-152']);
  await page.click('text=Delete this view');
  await page.click('button:text("Delete the view")');
  await page.waitForURL('**/workflows');
  assert.equal(await page.locator('nav >> text=<b>Large</b>').count(), 0);
  await close();
});

test('any id and any search attribute is shown as text', async () => {
  const h = await space('hostile', ATTRIBUTES);
  for (const id of HOSTILE_IDS) {
    await h.start(id, { Country: id.slice(0, 200), Note: id, Tags: [id.slice(0, 200), 'b'], Paid: true, Parcels: 3, OrderTotal: 1e300, Due: '2026-12-25T10:00:00Z', type: id.slice(0, 300) });
  }
  const columns = ['Country', 'Note', 'Tags', 'Paid', 'Parcels', 'OrderTotal', 'Due', 'Nope'];
  const path = h.path(`workflows?${columns.map((column) => `column=${column}`).join('&')}`);
  await checkPage(path, 'workflows-hostile');
  const { page, close } = await open(path);
  assert.equal(await page.locator('#rows tr').count(), HOSTILE_IDS.length);
  const shown = (await page.locator('#rows a.id').allTextContents()).join('|');
  assert.ok(shown.includes(HOSTILE_IDS[0]) && shown.includes(HOSTILE_IDS[1]));
  await close();
  for (const id of HOSTILE_IDS.filter((id) => id.trim())) {
    // The value of a column leads to the same workflow again.
    const query = `Country = '${id.slice(0, 200).replaceAll('\\', '\\\\').replaceAll("'", "\\'")}'`;
    const list = await (await fetch(`${UI}${h.path(`workflows?${new URLSearchParams({ query })}`)}`)).text();
    assert.equal(list.split('name="run"').length - 1, 1, id);
    const response = await fetch(`${UI}${h.path(`workflows?${new URLSearchParams({ q: id })}`)}`, { redirect: 'manual' });
    assert.equal(response.headers.get('location'), h.path('workflows/') + encodeAll(id.trim()), id);
  }
  const csv = await (await fetch(UI + h.path('workflows.csv'))).text();
  assert.ok(csv.includes("'=1+1,"), 'spreadsheets run no formula');
  await h.close();
});

/// As the server writes an id in an address.
const encodeAll = (text) =>
  encodeURIComponent(text).replace(/[!'()*]/g, (character) => `%${character.charCodeAt(0).toString(16).toUpperCase()}`);
