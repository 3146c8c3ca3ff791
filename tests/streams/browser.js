// Opens a page of another web site in Chromium. Each line of the input is a JSON array with a command and its arguments. Each line of
// the output is what the page has seen.
/* global report, document, EventSource */
import { once } from 'node:events';
import { createServer } from 'node:http';
import { createInterface } from 'node:readline';
import { chromium } from 'playwright-core';

const site = createServer((_, response) => response.setHeader('content-type', 'text/html').end('<title>Shop</title>')).listen(0, '127.0.0.1');
await once(site, 'listening');
const args = ['--host-resolver-rules=MAP shop.test 127.0.0.1', '--no-proxy-server'];
const browser = await chromium.launch({ executablePath: process.env.CHROMIUM, args });
process.once('SIGTERM', () => browser.close().finally(() => process.exit()));
const page = await browser.newPage();
const print = (...seen) => console.log(JSON.stringify(seen));
await page.exposeFunction('report', print);
await page.goto(`http://shop.test:${site.address().port}/`);

const commands = {
  follow: (url) =>
    page.evaluate((url) => {
      const source = new EventSource(url);
      source.onopen = () => report('open');
      for (const name of ['data', 'retry']) source.addEventListener(name, ({ data }) => report(name, data));
      source.onerror = ({ data }) => {
        if (data) report('error', data);
        else if (source.readyState === EventSource.CLOSED) report('closed');
      };
    }, url),
  fetch: (url, options) =>
    page.evaluate(
      ([url, options]) =>
        fetch(url, options).then(
          async (answer) => report(answer.status, await answer.text(), answer.headers.get('stream-next-offset')),
          () => report('blocked'),
        ),
      [url, options],
    ),
  visit: async (url) => {
    const tab = await browser.newPage();
    await tab.goto(url);
    print(...(await tab.evaluate(() => [document.title, globalThis.origin])));
  },
};

for await (const line of createInterface({ input: process.stdin })) {
  const [command, ...rest] = JSON.parse(line);
  await commands[command](...rest);
}
await browser.close();
site.close();
