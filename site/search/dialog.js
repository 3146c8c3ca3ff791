// The search button and its dialog.

import { openIndex } from './rank.js';

/**
 * @template {keyof HTMLElementTagNameMap} Tag
 * @param {Tag} tag
 * @param {Partial<HTMLElementTagNameMap[Tag]>} properties
 * @param {(Node | string)[]} children
 * @returns {HTMLElementTagNameMap[Tag]}
 */
function element(tag, properties, ...children) {
  const created = Object.assign(document.createElement(tag), properties);
  created.append(...children);
  return created;
}

/** @param {URL} root */
async function loadSearch(root) {
  const src = new URL('search-index.js', root).href;
  await new Promise((onload, onerror) => document.head.append(element('script', { src, onload, onerror })));
  return openIndex(Reflect.get(globalThis, 'searchIndex'));
}

/**
 * @param {import('./rank.js').Result} result
 * @param {URL} root
 */
function resultItem({ url, title, part, heading, excerpt }, root) {
  const name = element('strong', {}, heading ? `${title} › ${heading}` : title);
  return element('li', {}, element('a', { href: new URL(url, root).href }, element('small', {}, part), name, excerpt));
}

/** @param {URL} root The address of the site. */
export function addSearch(root) {
  const dialog = element('dialog', { className: 'search', ariaLabel: 'Search' });
  const input = element('input', { type: 'search', placeholder: 'Keywords or a question', ariaLabel: 'Search the manual', oninput: update });
  const close = element('button', { onclick: () => dialog.close() }, 'Close');
  const status = element('p', { role: 'status' });
  const list = element('ol', { onclick: () => dialog.close() });
  dialog.append(element('div', {}, input, close), status, list);
  /** @type {ReturnType<typeof loadSearch> | undefined} */
  let loading;

  async function update() {
    if (!loading) status.textContent = 'Loading the search index…';
    try {
      const search = await (loading ??= loadSearch(root));
      const results = search(input.value);
      list.replaceChildren(...results.map((result) => resultItem(result, root)));
      status.textContent = input.value && `${results.length > 0 ? 'Best matches' : 'No results'} for "${input.value}"`;
    } catch {
      loading = undefined;
      status.textContent = 'The search index could not be loaded. Type to try again.';
    }
  }

  function open() {
    dialog.showModal();
    input.select();
    update();
  }

  dialog.setAttribute('closedby', 'any');
  dialog.addEventListener('keydown', (event) => {
    // mdBook would turn the page on an arrow key, and show its help on a question mark.
    event.stopPropagation();
    if (event.key === 'Escape') dialog.close();
    const stops = [input, ...list.querySelectorAll('a')];
    const at = stops.findIndex((stop) => stop === event.target);
    if (event.key === 'ArrowDown') stops[at + 1]?.focus();
    else if (event.key === 'ArrowUp') stops[at - 1]?.focus();
    else if (event.key === 'Enter' && at === 0) update().then(() => list.querySelector('a')?.click());
    else return;
    event.preventDefault();
  });
  document.addEventListener('keydown', (event) => {
    if (event.key !== (event.ctrlKey || event.metaKey ? 'k' : '/')) return;
    event.preventDefault();
    open();
  });
  document.body.append(dialog);
  const button = element('button', { className: 'open-search', onclick: open }, 'Search ', element('kbd', { ariaHidden: 'true' }, '/'));
  document.querySelector('.right-buttons')?.append(button);
}
