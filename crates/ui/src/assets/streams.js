
// ---- Streams. This file follows script.js in one asset.
//
//   details.stream   a stream, which is read while it is unfolded and the page is visible
//   data-entries     the address of its next entries. data-closed: it will have no more
/* global $, $$, held, loaded */

// A list keeps its latest blocks, and so many characters.
const BLOCKS_MAX = 1000;
const CHARACTERS_MAX = 100_000;
// Producers whose pieces alternate within so many milliseconds write at the same time, and each keeps its own block.
const PARALLEL = 5000;
// A page reads so much in a row. Then it skips to the end of an open stream, and asks before it reads on in a closed one.
const BACKLOG_ENTRIES = 20_000;
const BACKLOG_BYTES = 4 << 20;
// Milliseconds between two requests: while entries come, while none come, and after a failure.
const PAUSE_BUSY = 100;
const PAUSE_IDLE = 2000;
const PAUSE_FAILED = 3000;
// A browser has six connections to a server for all its tabs. Only a request with one of these locks may wait for entries.
const TURNS = ["stream-1", "stream-2"];
const LIVE = "Live";
const ENDED = "Ended";

function element(name, properties, ...children) {
  const made = Object.assign(document.createElement(name), properties);
  made.append(...children);
  return made;
}

/// Calls `request` with whether it may wait. Browsers have no locks for plain http, except on localhost.
async function inTurn(request, [turn, ...others] = TURNS) {
  if (!turn || !navigator.locks) return request(false);
  return navigator.locks.request(turn, { ifAvailable: true }, (lock) => (lock ? request(true) : inTurn(request, others)));
}

/// One view of a stream: a list of blocks that drops its oldest ones.
class Blocks {
  /// Of each block, who has written it.
  #writers = new WeakMap();
  #characters = 0;
  hasDropped = false;

  constructor(view, label) {
    this.list = element("div", { className: "entries", tabIndex: 0, role: "group", ariaLabel: label });
    this.list.dataset.view = view;
  }

  add(className, text, { producer, attempt, from } = {}) {
    const block = element("p", { className, dir: className === "text" ? "auto" : "ltr" }, document.createTextNode(""));
    if (from) block.dataset.from = from;
    if (producer) this.#writers.set(block, { producer, attempt });
    this.list.append(block);
    this.extend(block, text);
    return block;
  }

  extend(block, text) {
    block.firstChild.appendData(text);
    this.#characters += text.length;
  }

  clear() {
    this.list.replaceChildren();
    this.#characters = 0;
    this.hasDropped = false;
  }

  /// Sets the earlier attempts of a producer apart.
  mark({ producer, attempt }) {
    for (const block of this.list.children) {
      const writer = this.#writers.get(block);
      if (writer && writer.producer === producer && writer.attempt < attempt) block.classList.add("failed");
    }
    const retry = producer && `Attempt ${attempt} of ${producer.slice(0, 100)} begins. Its earlier attempts have failed.`;
    this.add("mark", retry || "Work runs again, and may repeat earlier messages.");
  }

  /// Makes a change, and keeps the end in sight unless the visitor has scrolled away from it.
  change(make) {
    const { list } = this;
    const isAtEnd = list.scrollHeight - list.scrollTop - list.clientHeight < 24;
    make();
    while (list.childElementCount > BLOCKS_MAX || this.#characters > CHARACTERS_MAX) {
      const text = list.firstChild.firstChild;
      const excess = list.childElementCount > BLOCKS_MAX ? text.length : this.#characters - CHARACTERS_MAX;
      this.#characters -= Math.min(excess, text.length);
      if (excess < text.length) text.deleteData(0, excess);
      else list.firstChild.remove();
      this.hasDropped = true;
    }
    if (isAtEnd) list.scrollTop = list.scrollHeight;
  }
}

/// The view in which pieces of text are joined.
class JoinedText extends Blocks {
  /// For each producer, the block that its next piece continues.
  #current = new Map();

  show(entry) {
    const { producer, topic, kind, raw, at } = entry;
    const isText = "text" in entry || "hex" in entry;
    let current = this.#current.get(producer);
    const isAlike = current && current.topic === topic && current.isText === isText && (isText || (kind && current.kind === kind));
    if (!isAlike || !(current.block === this.list.lastChild || at - current.at < PARALLEL)) {
      if (entry.text === "") return;
      const block = this.add(isText ? "text" : "message", isText ? "" : raw.replace(/^(.{300}).+/su, "$1…"), { ...entry, from: topic });
      current = { block, topic, kind, isText, count: 0 };
      this.#current.set(producer, current);
    }
    current.count += 1;
    current.at = at;
    if (isText) this.extend(current.block, entry.text ?? this.#decode(current, entry.hex));
    else if (current.count > 1) current.block.dataset.from = `${topic ?? ""} (${current.count} of this type)`.trim();
  }

  #decode(current, hex) {
    current.decoder ??= new TextDecoder();
    return current.decoder.decode(Uint8Array.from(hex.match(/../g), (byte) => parseInt(byte, 16)), { stream: true });
  }

  mark(entry) {
    this.#current.delete(entry.producer);
    super.mark(entry);
  }

  change(make) {
    super.change(make);
    for (const [producer, { block }] of this.#current) if (!block.isConnected) this.#current.delete(producer);
  }

  /// What comes next continues nothing.
  interrupt() {
    this.#current.clear();
  }
}

class RawMessages extends Blocks {
  show(entry) {
    const { time, topic, producer, attempt, raw } = entry;
    const from = [time, topic, producer && `${producer.slice(0, 40)} #${attempt}`].filter(Boolean).join(" ");
    this.add("message", raw, { producer, attempt, from });
  }
}

/// Reads one stream into its element.
class StreamReader {
  #views = [new JoinedText("text", "Text"), new RawMessages("raw", "Messages")];
  #state = element("span", { className: "soft", role: "status" }, "Reading…");
  #notice = element("p", { className: "note", hidden: true });
  #readOn = element("button", { className: "btn", type: "button", hidden: true, onclick: () => this.#goOn() }, "Read on");
  #serverNotice = "";
  #offset = "";
  /// What was read since the reader was last up to date.
  #backlog = { entries: 0, bytes: 0 };
  #pause = PAUSE_BUSY;
  #isReading = false;
  #hasStopped = false;
  #request;

  constructor(stream) {
    this.stream = stream;
    const body = $(".stream-in", stream);
    loaded.add(body);
    this.buttons = this.#views.map((view) => element("button", { type: "button", onclick: () => this.#choose(view) }, view.list.ariaLabel));
    const download = $("a", body);
    download.classList.add("end");
    const bar = element("div", { className: "row" }, element("span", { className: "seg" }, ...this.buttons), this.#state, this.#readOn, download);
    body.append(bar, this.#notice, ...this.#views.map((view) => view.list));
    this.#choose(this.#views[0]);
  }

  #choose(chosen) {
    for (const [index, view] of this.#views.entries()) {
      view.list.hidden = view !== chosen;
      this.buttons[index].ariaPressed = view === chosen;
    }
    chosen.list.scrollTop = chosen.list.scrollHeight;
    this.#showNotice();
  }

  #showNotice() {
    const hasDropped = this.#views.some((view) => view.hasDropped && !view.list.hidden);
    const text = [hasDropped && "The page keeps only the last part of what it has read. The download has all.", this.#serverNotice].filter(Boolean).join(" ");
    this.#notice.hidden = !text;
    if (this.#notice.textContent !== text) this.#notice.textContent = text;
  }

  #say(text, isWarning) {
    this.#state.className = isWarning ? "c is-warn" : "soft";
    if (this.#state.textContent !== text) this.#state.textContent = text;
  }

  #stop(text, isWarning) {
    this.#hasStopped = true;
    this.#say(text, isWarning);
  }

  #goOn() {
    this.#readOn.hidden = true;
    this.#hasStopped = false;
    this.follow();
  }

  get #isWanted() {
    return this.stream.isConnected && this.stream.open && !document.hidden && !held && !this.#hasStopped;
  }

  /// Starts reading, or gives the connection back if nobody looks.
  async follow() {
    // A stream opens again with its owner, such as a failed job that is retried.
    if (this.#state.textContent === ENDED && !("closed" in this.stream.dataset)) this.#hasStopped = false;
    if (!this.#isWanted) return this.#request?.abort();
    if (this.#isReading) return;
    this.#isReading = true;
    while (this.#isWanted) {
      this.#request = new AbortController();
      try {
        await inTurn((mayWait) => this.#read(mayWait));
      } catch {
        if (this.#request.signal.aborted) continue;
        this.#say("Offline", true);
        this.#pause = PAUSE_FAILED;
      }
      await new Promise((resolve) => setTimeout(resolve, this.#pause));
    }
    this.#isReading = false;
  }

  async #read(mayWait) {
    // The first answer comes at once, so that an empty stream says what it is.
    const waits = mayWait && this.#state.textContent === LIVE;
    const address = `${this.stream.dataset.entries}&offset=${encodeURIComponent(this.#offset)}${waits ? "&wait" : ""}`;
    const signal = AbortSignal.any([this.#request.signal, AbortSignal.timeout(30_000)]);
    const began = Date.now();
    const response = await fetch(address, { headers: { "x-refresh": "1" }, signal });
    if (response.status >= 500 || response.status === 429) throw new Error(response.status);
    if (response.status === 410 && this.#offset) return this.#startAgain();
    if (!response.ok) return this.#stop({ 401: "Signed out", 403: "Not allowed", 404: "Deleted" }[response.status] ?? (await response.text()), true);
    const page = await response.json();
    this.#show(page);
    const hasWaited = Date.now() - began > PAUSE_IDLE;
    const isBusy = page.entries.length > 0 || !page.upToDate || hasWaited || (mayWait && !waits);
    this.#pause = !page.upToDate && page.entries.length ? 0 : isBusy ? PAUSE_BUSY : Math.min(this.#pause * 1.5 + 50, PAUSE_IDLE);
    if (page.closed) this.#stop(ENDED);
    else if (page.upToDate) this.#say(LIVE);
    this.#limitBacklog(page);
  }

  /// The address now names another stream, as it does after the reset of a workflow.
  #startAgain() {
    for (const view of this.#views) view.change(() => view.clear());
    this.#offset = "";
  }

  #show({ entries, offset, notice }) {
    for (const view of entries.length ? this.#views : []) {
      view.change(() => entries.forEach((entry) => ("raw" in entry ? view.show(entry) : view.mark(entry))));
    }
    this.#offset = offset;
    this.#serverNotice = notice;
    this.#showNotice();
  }

  #limitBacklog({ entries, bytes, upToDate, closed }) {
    const backlog = { entries: this.#backlog.entries + entries.length, bytes: this.#backlog.bytes + bytes };
    const isTooLong = backlog.entries >= BACKLOG_ENTRIES || backlog.bytes >= BACKLOG_BYTES;
    this.#backlog = upToDate || isTooLong ? { entries: 0, bytes: 0 } : backlog;
    if (upToDate || closed || !isTooLong) return;
    if ("closed" in this.stream.dataset) {
      this.#readOn.hidden = false;
      return this.#stop("The stream has more");
    }
    this.#offset = "now";
    this.#views[0].interrupt();
    for (const view of this.#views) view.change(() => view.add("gap", "The stream is long, so the page has skipped to its end. The download has all."));
  }
}

const streamReaders = new Map();

function followStreams() {
  for (const stream of $$("details.stream[open]")) if (!streamReaders.has(stream)) streamReaders.set(stream, new StreamReader(stream));
  for (const [stream, reader] of streamReaders) {
    reader.follow();
    if (!stream.isConnected) streamReaders.delete(stream);
  }
}
for (const name of ["toggle", "visibilitychange", "refreshed"]) document.addEventListener(name, followStreams, true);
followStreams();
