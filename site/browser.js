// Runs on each page, after mdBook's own script.

import { addSearch } from './search/dialog.js';

addSearch(new URL('.', /** @type {HTMLScriptElement} */ (document.currentScript).src));

// mdBook's toggle for the sidebar is a label, which the keyboard cannot reach. Its script keeps the label's state up to date.
const label = /** @type {HTMLLabelElement} */ (document.querySelector('#mdbook-sidebar-toggle'));
const toggle = Object.assign(document.createElement('button'), { className: label.className, title: label.title });
toggle.append(...label.children);
toggle.ariaExpanded = label.ariaExpanded;
toggle.addEventListener('click', () => {
  label.click();
  toggle.ariaExpanded = label.ariaExpanded;
});
label.style.display = 'none';
label.after(toggle);

document.querySelector('#mdbook-sidebar')?.addEventListener('keydown', (event) => {
  const { key, target } = /** @type {KeyboardEvent} */ (event);
  if (key === 'Enter' && target instanceof HTMLElement && target.matches('.chapter-fold-toggle')) target.click();
});
for (const corner of document.querySelectorAll('th:empty')) corner.replaceWith(document.createElement('td'));

/** What mdBook's theme lacks for keyboards and screen readers. */
const ATTRIBUTES = {
  '#mdbook-menu-bar': { role: 'banner' },
  '.chapter-fold-toggle': { role: 'button', 'aria-label': 'Show or hide subpages' },
  'pre > code, .table-wrapper': { tabindex: '0' },
};
for (const [selector, attributes] of Object.entries(ATTRIBUTES)) {
  for (const element of document.querySelectorAll(selector)) {
    for (const [name, value] of Object.entries(attributes)) element.setAttribute(name, value);
  }
}
