// Follows a stream with Chromium's EventSource, from a page of another origin, and prints all messages at its end.
/* global EventSource */
import { once } from 'node:events';
import { createServer } from 'node:http';
import { chromium } from 'playwright-core';

const site = createServer((_, response) => response.setHeader('content-type', 'text/html').end('<title>Chat</title>')).listen(0, '127.0.0.1');
await once(site, 'listening');
const browser = await chromium.launch({ executablePath: process.env.CHROMIUM, args: ['--no-proxy-server'] });
const page = await browser.newPage();
await page.goto(`http://127.0.0.1:${site.address().port}/`);
const follow = (url) =>
  new Promise((resolve) => {
    const [source, messages] = [new EventSource(url), []];
    source.addEventListener('data', ({ data }) => messages.push(...JSON.parse(data)));
    source.addEventListener('control', ({ data }) => JSON.parse(data).streamClosed && resolve(messages));
    source.onerror = () => source.readyState === EventSource.CLOSED && resolve(messages);
  });
console.log(JSON.stringify(await page.evaluate(follow, process.argv[2])));
await browser.close();
site.close();
