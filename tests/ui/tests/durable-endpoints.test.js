// The runs of durable endpoints, and what an app attaches to a run.

import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { checkPage, open, text } from '../src/browser.js';
import { space } from '../src/space.js';

const s = await space('durable-endpoints');
after(() => s.close());
const HTTP = process.env.STEADFAST_HTTP_ADDRESS ?? '127.0.0.1:7243';
const BASE = `/namespaces/${s.namespace}`;
const RUN = '01ARZ3NDEKTSV4RRFFQ69G5FAV';

async function post(path, body) {
  const answer = await fetch(`http://${HTTP}${path}`, { method: 'POST', headers: { 'x-inngest-env': s.namespace }, body: JSON.stringify(body) });
  assert.equal(answer.status, 200, await answer.text());
}

test('the page of a run shows its deferred functions, scores and spans', async () => {
  const score = (values) => ({ kind: 'inngest.score', scope: 'step', op: 'merge', values });
  await post('/v1/checkpoint', {
    run_id: RUN,
    event: { data: { domain: 'http://127.0.0.1:1', method: 'GET', path: '/order' } },
    steps: [
      { id: 'a', op: 'StepRun', name: 'charge', metadata: [score({ '<b>fair</b>': { value: true } }), score({ wrong: 1 })] },
      { id: 'd', op: 'DeferAdd', name: 'receipt', opts: { fn_slug: 'shop-receipt' } },
      { id: 'e', op: 'DeferAdd', name: 'survey', opts: { fn_slug: 'shop-survey', input: 7 } },
      { id: 'end', op: 'RunComplete' },
    ],
  });
  const attributes = Object.entries({ 'sdk.run.id': RUN, 'inngest.step.hash': 'a', table: 'cards' }).map(([key, stringValue]) => ({ key, value: { stringValue } }));
  const span = { spanId: '1', name: 'select', attributes, startTimeUnixNano: '1000000000', endTimeUnixNano: '3000000000' };
  await post('/v1/traces/userland', { resourceSpans: [{ scopeSpans: [{ spans: [span] }] }] });

  const { page, close } = await open(`${BASE}/functions`);
  await page.getByRole('link', { name: 'Durable endpoints' }).click();
  await page.getByRole('link', { name: RUN }).click();
  await page.getByRole('heading', { name: 'Spans' }).waitFor();
  const shown = (await text(page)).replace(/\s+/g, ' ');
  for (const expected of [
    /Sent receipt shop-receipt/,
    /Refused survey its data must be an object/,
    /charge inngest.score {"<b>fair<\/b>":{"value":true}}/,
    /Metadata of the step charge is not stored/,
    /select charge {"table":"cards"}/,
  ]) {
    assert.match(shown, expected);
  }
  assert.doesNotMatch(shown, /Rerun/);
  await close();
  await checkPage(`${BASE}/durable-endpoints`, 'durable-endpoints');
  await checkPage(`${BASE}/function-runs/${RUN}`, 'endpoint-run');
});
