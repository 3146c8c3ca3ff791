// Checks a page with axe-core.

import assert from 'node:assert/strict';
import axe from 'axe-core';

/// Light on a wide screen, and dark on a phone.
export async function checkAccessibility(page) {
  await page.evaluate(axe.source);
  for (const [colorScheme, width] of [['dark', 390], ['light', 1440]]) {
    // A value that has just changed would otherwise be measured in the middle of its highlight.
    await page.emulateMedia({ colorScheme, reducedMotion: 'reduce' });
    await page.setViewportSize({ width, height: 900 });
    const { violations } = await page.evaluate(() => window.axe.run({ resultTypes: ['violations'], preload: false }));
    assert.deepEqual(violations.map(({ id, nodes }) => `${id}: ${nodes[0].html.slice(0, 200)}`), [], `${page.url()} at ${width} px`);
  }
}
