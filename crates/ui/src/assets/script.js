// Everything works without this file. It keeps pages up to date, counts times, and knows some keys.
//
// What pages say to it:
//   data-live (with an id)    this part is read again and changed in place. In a `tbody`, rows change but never move
//   data-version-at, data-version   an address with a short text that differs if the page has changed
//   data-unknown              the server could not read this part, so it stays as it is
//   data-first-steps          the page is empty. When it is no longer, all of it is replaced
//   data-load (with an id)    this part is read once from that address, because it takes longer than the rest.
//                             If the answer has a data-load of its own, that is read, too
//   data-go-on                the link in #progress with which a search goes on. data-found (with an id) has its rows
//   data-count                a time that counts: "ago", "in" or "since"
//   data-on-change            a button that is pressed when a radio button of its form changes
//   data-select-all, data-selected   a box that selects all rows, and where their number is written
"use strict";

const $ = (selector, root = document) => root.querySelector(selector);
const $$ = (selector, root = document) => [...root.querySelectorAll(selector)];

// The server shows all times in this zone. The visitor can choose another one.
const isFirstVisit = !/(^|; )zone=/.test(document.cookie);
if (isFirstVisit) {
  const zone = Intl.DateTimeFormat().resolvedOptions().timeZone;
  document.cookie = `zone=${encodeURIComponent(zone)}; path=/; max-age=31536000; samesite=lax`;
}

// ---- Times that count

const indicator = $("#live");
const clockDifference = indicator?.dataset.now ? Date.parse(indicator.dataset.now) - Date.now() : 0;

function spanText(milliseconds) {
  const seconds = Math.floor(milliseconds / 1000);
  const two = (large, small, a, b) => `${large} ${a}${small ? ` ${small} ${b}` : ""}`;
  if (seconds < 60) return `${seconds} s`;
  if (seconds < 600) return two(Math.floor(seconds / 60), seconds % 60, "min", "s");
  if (seconds < 3600) return `${Math.floor(seconds / 60)} min`;
  if (seconds < 36000) return two(Math.floor(seconds / 3600), Math.floor((seconds % 3600) / 60), "h", "min");
  return seconds < 172800 ? `${Math.floor(seconds / 3600)} h` : `${Math.floor(seconds / 86400)} days`;
}

function count() {
  if (document.hidden || held) return;
  const now = Date.now() + clockDifference;
  for (const time of $$("time[data-count]")) {
    const passed = now - Date.parse(time.dateTime);
    const kind = time.dataset.count;
    const text = passed < 0 ? `in ${spanText(-passed)}` : kind === "in" ? "now" : spanText(passed) + (kind === "ago" ? " ago" : "");
    if (time.textContent !== text) time.textContent = text;
  }
}
setInterval(count, 1000);

// ---- Live parts

// Milliseconds between two questions whether the page has changed: more and more while it has not.
const EVERY = 2000;
const EVERY_MOST = 15000;
/// Pages that cannot be asked are read again and again.
const EVERY_PAGE = 5000;
const FULL_AT_LEAST = 60000;
let held = false;
let offline = false;
/// A search has gone on, so the page shows more than its address would.
let hasGoneOn = false;
let pause = EVERY;
let timer;
let fullAt = Date.now();
// An open page may use a thousandth of a core of the server: one millisecond in each second. It can save a minute of that.
const CREDIT = 60;
const DEBT_MOST = 300;
let lastCost = 5;
let credit = CREDIT;
let creditAt = Date.now();
function mayRead() {
  credit = Math.min(CREDIT, credit + (Date.now() - creditAt) / 1000);
  creditAt = Date.now();
  return credit > 0;
}

function show(icon, text, warn) {
  if (!indicator) return;
  indicator.className = warn ? "st is-warn" : "";
  $("use", indicator).setAttribute("href", `#${icon}`);
  indicator.lastChild.data = ` ${text}`;
}

const clock = (at = Date.now()) => new Date(at).toLocaleTimeString("en-GB", { timeZone: zoneName() });
function zoneName() {
  const name = decodeURIComponent(/(?:^|; )zone=([^;]*)/.exec(document.cookie)?.[1] ?? "UTC");
  try { return new Intl.DateTimeFormat("en", { timeZone: name }) && name; } catch { return "UTC"; }
}

/// Whether somebody uses this part right now: types, has filled something in, or has selected text.
function inUse(part) {
  const selection = getSelection();
  if (selection && !selection.isCollapsed && selection.containsNode(part, true)) return true;
  return $$("input, textarea, select", part).some((field) =>
    field.type === "hidden" ? false
    : field.type === "radio" || field.type === "checkbox" ? field.checked !== field.defaultChecked && !field.dataset.kept
    : field === document.activeElement || (field.value !== field.defaultValue && field.nodeName !== "SELECT"));
}

/// Parts that were read from an address of their own. The page has only what was there before.
const loaded = new WeakSet();

/// Makes `old` like `fresh`, and keeps all elements that are still there: with their focus, and open if they are open.
function change(old, fresh) {
  if (old.nodeType === Node.TEXT_NODE && fresh.nodeType === Node.TEXT_NODE) {
    if (old.data === fresh.data) return;
    old.data = fresh.data;
    const value = old.parentElement?.closest("td, dd, em, .st, .why-say");
    if (value && !old.parentElement.dataset.count) {
      value.classList.add("new");
      value.addEventListener("animationend", () => value.classList.remove("new"), { once: true });
    }
    return;
  }
  if (old.nodeName !== fresh.nodeName || old.nodeType !== Node.ELEMENT_NODE) return void old.replaceWith(fresh);
  // json.js has drawn it. It stays as it is folded until its text changes.
  if (old.dataset.source !== undefined) return void (old.dataset.source === fresh.textContent || old.replaceWith(fresh));
  if (loaded.has(old) || fresh.hasAttribute("data-unknown") || old.isEqualNode(fresh)) return;
  for (const { name } of [...old.attributes]) if (name !== "open" && !fresh.hasAttribute(name)) old.removeAttribute(name);
  for (const { name, value } of fresh.attributes) if (name !== "open" && old.getAttribute(name) !== value) old.setAttribute(name, value);
  const known = new Map([...old.children].filter((child) => child.id).map((child) => [child.id, child]));
  let at = old.firstChild;
  for (const next of [...fresh.childNodes]) {
    const same = next.id ? known.get(next.id) : at && !at.id && at.nodeName === next.nodeName ? at : null;
    if (!same) old.insertBefore(next, at);
    else if (same === at) { at = at.nextSibling; change(same, next); }
    else { old.insertBefore(same, at); change(same, next); }
  }
  while (at) { const gone = at; at = at.nextSibling; gone.remove(); }
}

/// Rows change where they are. New ones wait until somebody asks for them.
function changeRows(old, fresh) {
  const key = (row) => row.id || $("a[href]", row)?.getAttribute("href");
  const rows = new Map([...fresh.children].map((row) => [key(row), row]));
  for (const row of old.children) if (rows.has(key(row)) && !inUse(row)) change(row, rows.get(key(row)));
}

async function read(address) {
  const response = await fetch(address, { headers: { accept: "text/html", "x-refresh": "1" }, signal: AbortSignal.timeout(15_000) });
  if (response.status >= 500 || response.status === 401 || response.status === 403) throw new Error(response.status);
  return response;
}

const parsed = async (response) => new DOMParser().parseFromString(await response.text(), "text/html");

async function update(everything = false) {
  const address = new URL(location.href);
  // Lists say how many rows are new since then.
  if ($("#new") && indicator?.dataset.now) address.searchParams.set("since", indicator.dataset.now);
  const response = await read(address);
  fullAt = Date.now();
  // One slow answer may be chance. And however much a page costs, it is read again after some minutes.
  const cost = Number(/dur=([\d.]+)/.exec(response.headers.get("server-timing"))?.[1] ?? 5);
  credit = Math.max(-DEBT_MOST, credit - Math.min(cost, lastCost));
  lastCost = cost;
  if (!response.ok || response.redirected) return;
  const page = await parsed(response);
  if (hasGoneOn) return;
  let kept = false;
  const hasBegun = $("[data-first-steps]") && !$("[data-first-steps]", page);
  const parts = everything || hasBegun ? [$("main"), $(".top .end")] : $$("[data-live][id]");
  for (const part of parts) {
    const fresh = part.id ? page.getElementById(part.id) : $(".top .end", page);
    if (!fresh || !part.isConnected) continue;
    if (part.nodeName === "TBODY") changeRows(part, fresh);
    else if (inUse(part)) kept = true;
    // `change` takes new elements out of what it gets, and a live part within this one still needs them.
    else change(part, fresh.cloneNode(true));
  }
  document.title = page.title;
  document.dispatchEvent(new Event("refreshed"));
  const menu = $("nav.nav");
  if (menu && $("nav.nav", page)) change(menu, $("nav.nav", page));
  if (kept) show("s-pause", `Held at ${clock()}`);
  else show("i-live", "Live");
}

/// Asks whether something has changed, if the page says how to ask. That costs the server much less than the page.
async function look() {
  const version = $("[data-version-at]");
  if (version && Date.now() - fullAt < FULL_AT_LEAST) {
    credit -= 1;
    const response = await read(version.dataset.versionAt);
    if (!response.ok || (await response.text()) === version.dataset.version) return false;
  }
  if (mayRead()) await update();
  else if (Date.now() - fullAt > EVERY_MOST) show("s-pause", `As of ${clock(fullAt)}`);
  return true;
}

async function tick() {
  clearTimeout(timer);
  if (!document.hidden && !held && !hasGoneOn && $("[data-live]")) {
    try {
      const hasChanged = await look();
      pause = !$("[data-version-at]") ? EVERY_PAGE : hasChanged ? EVERY : Math.min(pause * 1.2, EVERY_MOST);
      if (offline) { offline = false; show("i-live", "Live"); }
    } catch ({ message }) {
      // The indicator is a link to this page, which then asks for a sign-in or says which role is missing.
      const state = { 401: "Signed out", 403: "Not allowed" }[message];
      if (state) return show("s-stuck", `${state} since ${clock()}`, true);
      if (!offline) show("s-stuck", `Offline since ${clock()}`, true);
      offline = true;
      pause = 5000;
    }
  }
  clearTimeout(timer);
  if (!document.hidden) timer = setTimeout(tick, pause);
}
timer = setTimeout(tick, pause);
// The first page has its times in UTC, because the server did not know the visitor's zone.
const inZone = isFirstVisit ? update(true).catch(() => {}) : Promise.resolve();
document.addEventListener("visibilitychange", () => { if (!document.hidden) { pause = EVERY; tick(); } });

function hold() {
  held = !held;
  if (held) show("s-pause", `Held at ${clock()}`);
  else { show("i-live", "Live"); pause = EVERY; tick(); }
  document.dispatchEvent(new Event("refreshed"));
}
indicator?.addEventListener("click", (event) => { if (held) { event.preventDefault(); hold(); } });

async function load(part) {
  for (let address = part.dataset.load; address; ) {
    const fresh = (await parsed(await read(address))).getElementById(part.id);
    const next = fresh?.dataset.load;
    loaded.delete(part);
    if (fresh) change(part, fresh);
    loaded.add(part);
    address = next === address ? undefined : next;
  }
}
for (const part of $$("[data-load][id]")) load(part).catch(() => {});

// ---- Searches that go on

/// With so many rows, a search waits until somebody asks for more.
const FOUND_ENOUGH = 50;
const foundCount = () => $$("[data-found] > *").length;

/// Adds what the next page of a search has found.
function addFound(page) {
  if (!foundCount() && !inUse($("main"))) return change($("main"), $("main", page));
  for (const fresh of $$("[data-found][id]", page).filter((rows) => rows.children.length)) {
    const rows = document.getElementById(fresh.id);
    // This page has no place for them, so the visitor must follow the link.
    if (!rows) throw new Error("no place for the rows");
    rows.append(...fresh.children);
    rows.closest("[hidden]")?.removeAttribute("hidden");
  }
  // It says that nothing was found so far.
  const none = $("main > .none");
  if (none && !foundCount() && $("main > .none", page)) change(none, $("main > .none", page));
  else none?.remove();
  if ($("#progress", page)) change($("#progress"), $("#progress", page));
  else $("#progress").remove();
}

async function goOn() {
  for (let link; !held && foundCount() < FOUND_ENOUGH && (link = $("#progress a[data-go-on]")); ) {
    hasGoneOn = true;
    $("#progress").setAttribute("aria-busy", "true");
    const response = await read(link.href);
    if (!response.ok || response.redirected) break;
    addFound(await parsed(response));
  }
}
// After a failure, the link is still there.
inZone.then(goOn).catch(() => {}).finally(() => $("#progress")?.removeAttribute("aria-busy"));

// ---- Selecting

const boxes = (form) => $$("td input[type=checkbox]", form);
document.addEventListener("change", ({ target }) => {
  const form = target.closest("form") ?? document;
  if (target.matches("[data-select-all]")) for (const box of boxes(target.closest("table"))) box.checked = target.checked;
  const note = $("[data-selected]", form);
  if (note) note.textContent = `${boxes(form).filter((box) => box.checked).length} selected`;
  // A choice that changes what the page says about the effect.
  if (target.type === "radio") { const effect = $("[data-on-change]", form); if (effect) effect.form.requestSubmit(effect); }
  // What is chosen at the steps is part of the address, so a link shows a colleague the same.
  if (target.type === "radio" && target.closest(".seg")) {
    target.dataset.kept = "1";
    const address = new URL(location.href);
    address.searchParams.set(target.name, target.value);
    history.replaceState(history.state, "", address);
  }
});

// ---- Steps and events have addresses, too

function fragment() {
  const text = location.hash.slice(1);
  try {
    return decodeURIComponent(text);
  } catch {
    return text; // Somebody has typed a percent sign.
  }
}

function openTarget() {
  const target = document.getElementById(fragment());
  if (target?.nodeName === "DETAILS") target.open = true;
  for (let around = target?.closest("details"); around; around = around.parentElement.closest("details")) around.open = true;
  target?.scrollIntoView();
}
addEventListener("hashchange", openTarget);
if (location.hash) openTarget();
document.addEventListener("click", (event) => {
  const step = event.target.closest?.("summary")?.parentElement;
  if (!step?.matches(".step, .ev")) return;
  const address = new URL(location.href);
  address.hash = step.open ? "" : encodeURIComponent(step.id);
  history.replaceState(history.state, "", address);
});

// ---- Keys

const base = $(".brand")?.getAttribute("href") ?? "/";
const PLACES = { o: "", w: "/workflows", a: "/activities", j: "/job-queues", s: "/schedules", q: "/task-queues" };
const LIST = "list";
const FROM = "from";
let row = -1;
let afterG = 0;

/// The rows of a list, each with the link that opens it.
const rows = () => $$("tbody tr").filter((line) => $("a[href]", line));
const links = () => rows().map((line) => $("a[href]", line).href);

function move(step) {
  const lines = rows();
  const focused = lines.findIndex((line) => line.contains(document.activeElement));
  row = Math.max(0, Math.min(lines.length - 1, (focused < 0 ? row : focused) + step));
  if (lines[row]) $("a[href]", lines[row]).focus();
}

function select(upToHere) {
  const lines = rows();
  const here = lines.findIndex((line) => line.contains(document.activeElement));
  const box = (line) => line && $("input[type=checkbox]", line);
  if (!box(lines[here])) return;
  let first = here;
  if (upToHere) while (first > 0 && !box(lines[first - 1]).checked) first -= 1;
  for (const line of lines.slice(first, here + 1)) box(line).checked = upToHere || !box(line).checked;
  box(lines[here]).dispatchEvent(new Event("change", { bubbles: true }));
}

/// The next or the previous one of the list from which the visitor came.
function neighbour(step) {
  const list = JSON.parse(sessionStorage.getItem(LIST) ?? "[]");
  const id = (address) => new URL(address, location).pathname.split("/").slice(0, base.split("/").length + 2).join("/");
  const at = list.findIndex((address) => id(address) === id(location.href));
  if (at >= 0 && list[at + step]) location.href = list[at + step];
}
addEventListener("pagehide", () => {
  if (!rows().length || $("main").dataset.workflowId) return;
  sessionStorage.setItem(LIST, JSON.stringify(links()));
  sessionStorage.setItem(FROM, location.href);
});
// The way back leads to the list as the visitor left it: with its filter and its page.
const up = $(".crumb a");
const from = sessionStorage.getItem(FROM);
if (up && from && new URL(from).pathname === up.pathname) up.href = from;

function nextError() {
  const errors = $$(".step.failed, .step:has(.step-name.is-warn), .ev:has(.is-bad)").filter((part) => part.offsetParent);
  const next = errors.find((part) => part.getBoundingClientRect().top > 70) ?? errors[0];
  if (!next) return;
  next.open = true;
  next.scrollIntoView();
  $("summary", next).focus({ preventScroll: true });
}

function zoom(step) {
  const levels = $$("input[name=zoom]");
  const next = levels[levels.findIndex((level) => level.checked) + step];
  next?.click();
}

function help() {
  const open = $("dialog");
  if (open) return open.remove();
  const keys = [
    ["/", "search"], [".", "hold or resume live updates"], ["g o", "overview"], ["g w", "workflows"], ["g a", "activities"], ["g j", "job queues"],
    ["g s", "schedules"], ["g q", "queues"], ["j k", "next, previous row"], ["Enter", "open"], ["x", "select"],
    ["Shift x", "select up to here"], ["f", "edit the filter"], ["u", "back to the list"], ["[ ]", "previous, next in the list"],
    ["w", "why?"], ["s", "steps"], ["h", "history"], ["e", "next error"], ["+ -", "zoom"], ["y", "copy the id"], ["a", "actions"],
  ];
  const dialog = document.createElement("dialog");
  const list = Object.assign(document.createElement("dl"), { className: "list" });
  for (const [key, meaning] of keys) {
    const name = document.createElement("dt");
    name.append(Object.assign(document.createElement("kbd"), { textContent: key }));
    list.append(name, Object.assign(document.createElement("dd"), { textContent: meaning }));
  }
  dialog.append(Object.assign(document.createElement("h2"), { textContent: "Keys", className: "head" }), list);
  dialog.addEventListener("close", () => dialog.remove());
  dialog.addEventListener("click", () => dialog.close());
  document.body.append(dialog);
  dialog.showModal();
}

const go = (id) => { const part = document.getElementById(id); part?.scrollIntoView(); return part; };
const KEYS = {
  "/": () => $("#q")?.focus(),
  "?": help,
  ".": hold,
  g: () => { afterG = Date.now(); },
  j: () => move(1),
  k: () => move(-1),
  x: () => select(false),
  X: () => select(true),
  f: () => $("#f")?.focus(),
  u: () => $(".crumb a")?.click(),
  "[": () => neighbour(-1),
  "]": () => neighbour(1),
  w: () => go("answer"),
  s: () => go("steps"),
  h: () => go("history"),
  e: nextError,
  "+": () => zoom(1),
  "-": () => zoom(-1),
  y: () => $("h1 .copy")?.click(),
  a: () => { const menu = $("#actions"); if (menu) { menu.open = !menu.open; $("summary", menu).focus(); } },
};

document.addEventListener("keydown", (event) => {
  if (event.ctrlKey || event.metaKey || event.altKey || event.isComposing) return;
  if (event.key === "Escape") { $("details.menu[open]")?.removeAttribute("open"); document.activeElement?.blur(); return; }
  if (event.target.closest?.("input:not([type=radio], [type=checkbox]), textarea, select, [contenteditable]")) return;
  const place = Date.now() - afterG < 1500 ? PLACES[event.key] : undefined;
  afterG = 0;
  if (place !== undefined) location.href = base + place;
  else if (Object.hasOwn(KEYS, event.key)) KEYS[event.key]();
  else return;
  event.preventDefault();
});
