
// ---- The log of a job. This file follows script.js in one asset.
//
//   data-at-end   on #log: the page has the end of the log, and shows that first
//   data-follow   on #log: the address that has what the job has written since
/* global $, change, clock, held, inZone, parsed, read, show */

const LOG_PAUSE = 1000;
/// With more, the page starts again at the end of the log.
const LOG_CHARACTERS_MAX = 1_000_000;

const showsEnd = (log) => log.scrollHeight - log.scrollTop - log.clientHeight < 20;

async function extendLog(log) {
  const response = await read(log.dataset.follow);
  if (response.status === 404) return void delete log.dataset.follow;
  const { text, state, next } = await response.json();
  if (state !== $("#head").dataset.state) change($("#head"), $("#head", await parsed(await read(location.href))));
  const wasAtEnd = showsEnd(log);
  if (text) log.append(text);
  if (wasAtEnd) log.scrollTop = log.scrollHeight;
  // Only the page knows the public path, so it keeps its own.
  if (next) log.dataset.follow = log.dataset.follow.split("?")[0] + new URL(next, location.href).search;
  else delete log.dataset.follow;
}

async function followLog(log) {
  if (log?.hasAttribute("data-at-end")) log.scrollTop = log.scrollHeight;
  while (log?.dataset.follow) {
    await new Promise((resolve) => { setTimeout(resolve, LOG_PAUSE); });
    if (document.hidden || held) continue;
    if (log.textContent.length > LOG_CHARACTERS_MAX) {
      if (showsEnd(log)) return location.replace(location.pathname);
      continue;
    }
    try {
      await extendLog(log);
      if (!held) show("i-live", "Live");
    } catch ({ message }) {
      const state = { 401: "Signed out", 403: "Not allowed" }[message];
      if (state) return show("s-stuck", `${state} since ${clock()}`, true);
      show("s-stuck", "Offline", true);
    }
  }
}
inZone.then(() => followLog($("#log")));
