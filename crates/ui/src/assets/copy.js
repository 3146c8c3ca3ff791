// The buttons that copy.
//
//   data-copy          copies this text
//   data-copy-from     copies the file at this address
//   data-copy-figure   copies the figure around the button, as the server has sent it
{
  /** @type {(button: HTMLElement) => Promise<string>} */
  const textOf = async (button) => {
    const { copy, copyFrom } = button.dataset;
    const pre = button.closest("figure")?.querySelector("pre");
    if (!copyFrom) return copy ?? pre?.dataset.source ?? pre?.textContent ?? "";
    const response = await fetch(copyFrom, { redirect: "error" });
    if (!response.ok) throw new Error(`status ${response.status}`);
    return response.text();
  };

  /** @type {(text: string) => Promise<void>} */
  const write = async (text) => {
    if (navigator.clipboard) return navigator.clipboard.writeText(text);
    // Browsers have that API only with HTTPS or on localhost.
    /** @type {(event: ClipboardEvent) => void} */
    const fill = (event) => {
      event.clipboardData?.setData("text/plain", text);
      event.preventDefault();
    };
    document.addEventListener("copy", fill);
    const isCopied = document.execCommand("copy");
    document.removeEventListener("copy", fill);
    if (!isCopied) throw new Error("the browser refuses to copy");
  };

  document.addEventListener("click", async ({ target }) => {
    const button = target instanceof Element && target.closest("[data-copy], [data-copy-from], [data-copy-figure]");
    if (!(button instanceof HTMLElement)) return;
    const outcome = await textOf(button).then(write).then(() => "#s-ok", () => "#s-bad");
    const icon = button.querySelector("use");
    icon?.setAttribute("href", outcome);
    setTimeout(() => icon?.setAttribute("href", "#i-copy"), 1000);
  });
}
