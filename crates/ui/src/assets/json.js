// Indents, colours and folds each `pre[data-json]`. It never turns the text into values, so numbers keep their digits, and keys their
// order. It draws a limited number of lines at a time, so a large payload does not freeze the page.
//
//   data-json     the text is JSON. If it is cut, an `i` follows it
//   data-rest     the address of the whole text
//   data-source   set here: the text before this script changed it
{
  const LINES_AT_ONCE = 400;
  const CHILDREN_AT_ONCE = 100;
  const RANGES_MAX = 10;
  const CHARACTERS_AT_ONCE = 5000;
  const CHARACTERS_PER_LINE = 100;
  const OPEN_DEPTH_MAX = 12;
  const INDENT = "  ";
  const DIRECTION_CONTROLS = /[\u202a-\u202e\u2066-\u2069]/g;

  /**
   * A value. An object or array has `children`, and its brackets are `text` and `end`. A cut one has no `end`.
   * @typedef {{ key?: string, text: string, children?: Value[], end?: string }} Value
   * @typedef {{ lines: number }} Budget
   */

  /** @type {(text: string, start: number) => number} */
  const endOfToken = (text, start) => {
    let at = start + 1;
    if (text[start] === '"') {
      while (at < text.length && text[at] !== '"') at += text[at] === "\\" ? 2 : 1;
      return at + 1;
    }
    if ("{}[]:, \t\r\n".includes(text[start])) return at;
    while (at < text.length && !"}], \t\r\n".includes(text[at])) at += 1;
    return at;
  };

  /** Reads valid JSON, or its beginning. @type {(text: string) => Value | undefined} */
  const parse = (text) => {
    /** @type {Value[]} */
    const open = [{ text: "", children: [] }];
    /** @type {string | undefined} */
    let key;
    for (let at = 0; at < text.length; ) {
      const token = text.slice(at, endOfToken(text, at));
      const parent = open[open.length - 1];
      at += token.length;
      if (token === "}" || token === "]") {
        parent.end = token;
        open.pop();
      } else if (token === ":") {
        key = parent.children?.pop()?.text;
      } else if (token !== "," && token.trim()) {
        const value = { key, text: token, children: token === "{" || token === "[" ? [] : undefined };
        parent.children?.push(value);
        if (value.children) open.push(value);
        key = undefined;
      }
    }
    return open[0].children?.[0];
  };

  /** @type {(className: string, textContent?: string) => HTMLElement} */
  const span = (className, textContent = "") => Object.assign(document.createElement("span"), { className, textContent });

  /** @type {(className: string, textContent: string, onclick: () => unknown) => HTMLButtonElement} */
  const button = (className, textContent, onclick) =>
    Object.assign(document.createElement("button"), { type: "button", className, textContent, onclick });

  /** @type {(count: number, noun: string) => string} */
  const counted = (count, noun) => `${count.toLocaleString("en")} ${noun}${count === 1 ? "" : "s"}`;

  /** A button that replaces itself. @type {(before: string, label: string, draw: () => Node) => HTMLElement} */
  const more = (before, label, draw) => {
    const place = span("", before);
    const show = () => {
      place.closest("pre")?.focus({ preventScroll: true });
      place.replaceWith(draw());
    };
    place.append(button("more", label, show));
    return place;
  };

  /** @type {(className: string, text: string, length?: number) => HTMLElement} */
  const drawToken = (className, text, length = CHARACTERS_AT_ONCE) => {
    const end = length + (/[\udc00-\udfff]/.test(text.charAt(length)) ? 1 : 0);
    const escaped = text.slice(0, end).replace(DIRECTION_CONTROLS, (code) => `\\u${code.charCodeAt(0).toString(16)}`);
    const token = span(className, escaped);
    const rest = text.slice(end);
    if (rest) token.append(more("", counted(rest.length, "more character"), () => drawToken("", rest, 10 * CHARACTERS_AT_ONCE)));
    return token;
  };

  /** @type {(children: Value[], range: [number, number], depth: number, budget?: Budget) => Node} */
  const drawChildren = (children, [first, end], depth, budget = { lines: LINES_AT_ONCE }) => {
    const lines = document.createDocumentFragment();
    const newLine = `\n${INDENT.repeat(depth)}`;
    let next = first;
    // Beyond the budget, some more are drawn folded, so that one large child does not hide the others.
    while (next < end && next < first + CHILDREN_AT_ONCE && budget.lines > -LINES_AT_ONCE) {
      lines.append(newLine, drawValue(children[next], depth, budget));
      next += 1;
      if (next < children.length) lines.append(",");
    }
    lines.append(...drawRanges(children, [next, end], depth));
    return lines;
  };

  /**
   * A few buttons that share a range, so that each child of a long array is only some clicks away.
   * @type {(children: Value[], range: [number, number], depth: number) => Node[]}
   */
  const drawRanges = (children, [first, end], depth) => {
    const size = CHILDREN_AT_ONCE * Math.ceil((end - first) / CHILDREN_AT_ONCE / RANGES_MAX);
    const buttons = [];
    for (let start = first; start < end; start += size) {
      const stop = Math.min(start + size, end);
      const label = `${counted(stop - start, "more item")}, from index ${start.toLocaleString("en")}`;
      buttons.push(more(`\n${INDENT.repeat(depth)}`, label, () => drawChildren(children, [start, stop], depth)));
    }
    return buttons;
  };

  /** Adds the children of a value to its line. @type {(line: HTMLElement, value: Value, depth: number, budget: Budget) => void} */
  const addFoldable = (line, { key, children = [], end }, depth, budget) => {
    const inside = span("");
    const folded = span("folded", ` ${counted(children.length, "item")} `);
    /** @type {(isOpen: boolean, budget?: Budget) => void} */
    const setOpen = (isOpen, budget) => {
      if (isOpen && !inside.hasChildNodes()) inside.append(drawChildren(children, [0, children.length], depth + 1, budget), end ? `\n${INDENT.repeat(depth)}` : "");
      inside.hidden = !isOpen;
      toggle.ariaExpanded = String(isOpen);
      if (isOpen) folded.remove();
      else inside.after(folded);
    };
    const toggle = button("fold", "", () => setOpen(toggle.ariaExpanded !== "true"));
    toggle.ariaLabel = `Fold ${key?.slice(0, CHARACTERS_PER_LINE) ?? "value"}`;
    folded.onclick = () => setOpen(true);
    line.prepend(toggle);
    line.append(inside);
    setOpen(budget.lines > 0 && depth < OPEN_DEPTH_MAX, budget);
  };

  /** @type {(value: Value, depth: number, budget: Budget) => HTMLElement} */
  const drawValue = (value, depth, budget) => {
    const { key = "", text, children, end = "" } = value;
    budget.lines -= Math.ceil(Math.min(key.length + text.length, CHARACTERS_AT_ONCE) / CHARACTERS_PER_LINE);
    const line = span("");
    if (key) line.append(drawToken("json-key", key), ": ");
    line.append(children ? text : drawToken(text[0] === '"' ? "json-string" : "json-literal", text));
    if (children?.length) addFoldable(line, value, depth, budget);
    line.append(end);
    return line;
  };

  /** @type {(pre: HTMLElement, text: string) => void} */
  const draw = (pre, text) => {
    const value = parse(text);
    pre.replaceChildren(value ? drawValue(value, 0, { lines: LINES_AT_ONCE }) : "");
  };

  /** @type {(pre: HTMLElement, address: string) => HTMLElement} */
  const showAll = (pre, address) => {
    const load = async () => {
      const response = await fetch(address, { redirect: "error" });
      if (!response.ok) throw new Error(`status ${response.status}`);
      draw(pre, await response.text());
      pre.focus({ preventScroll: true });
    };
    const control = button("more", "Show all", () => load().catch(() => control.replaceChildren("Could not load it. Try again")));
    return control;
  };

  const drawAll = () => {
    for (const pre of document.querySelectorAll("pre")) {
      if (!pre.matches("[data-json]:not([data-source])")) continue;
      pre.dataset.source = pre.textContent ?? "";
      const note = pre.querySelector("i");
      note?.remove();
      draw(pre, pre.textContent ?? "");
      if (note) pre.append(note, " ", pre.dataset.rest ? showAll(pre, pre.dataset.rest) : "");
    }
  };
  drawAll();
  document.addEventListener("refreshed", drawAll);
}
