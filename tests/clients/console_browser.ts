/** Drives the console in a headless browser as a user would, by clicking labeled controls and waiting for text. */
import { type Browser, type ElementHandle, launch, type Page } from "puppeteer-core";
import { hasProgram } from "./foreign_programs.ts";

const PROGRAM = "chromium-headless-shell";
/** The maximum wait for the page. Only a broken page takes this long. */
const WAIT_MS_MAX = 120_000;

/** Whether the browser is installed. A notice is printed if it is not. */
export const hasBrowser = await hasProgram(PROGRAM, PROGRAM);

export interface Look {
  readonly width?: number;
  readonly height?: number;
  readonly scheme?: "light" | "dark";
}

export class ConsoleBrowser {
  readonly #browser: Browser;

  constructor(browser: Browser) {
    this.#browser = browser;
  }

  static async start(): Promise<ConsoleBrowser> {
    const program = new TextDecoder().decode(
      (await new Deno.Command("sh", { args: ["-c", `command -v ${PROGRAM}`] }).output()).stdout,
    );
    return new ConsoleBrowser(
      await launch({
        executablePath: program.trim(),
        // Chromium's sandbox does not work as root.
        args: Deno.uid() === 0 ? ["--no-sandbox"] : [],
        pipe: true,
        timeout: WAIT_MS_MAX,
      }),
    );
  }

  /** Opens the URL in a new tab with its own isolated storage. */
  async open(url: string, { width = 1400, height = 900, scheme = "light" }: Look = {}): Promise<ConsolePage> {
    const context = await this.#browser.createBrowserContext();
    const page = await context.newPage();
    const opened = new ConsolePage(page);
    await page.setViewport({ width, height });
    await page.emulateMediaFeatures([{ name: "prefers-color-scheme", value: scheme }]);
    await page.goto(url);
    return opened;
  }

  async closePages(): Promise<void> {
    for (const context of this.#browser.browserContexts()) {
      if (context !== this.#browser.defaultBrowserContext()) await context.close();
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#browser.close();
  }
}

export class ConsolePage {
  /** The underlying Puppeteer page, for anything that this class does not cover. */
  readonly page: Page;
  /** Uncaught exceptions and CSP violations. Tests should end with `deepEqual(page.faults, [])`. */
  readonly faults: string[] = [];

  constructor(page: Page) {
    this.page = page;
    page.setDefaultTimeout(WAIT_MS_MAX);
    page.on("pageerror", (error) => this.faults.push(String(error)));
    page.on("console", (message) => {
      if (/Content Security Policy/.test(message.text())) this.faults.push(message.text());
    });
  }

  /**
   * Clicks the button, link, tab, option or cell whose text or label starts with `name`.
   * @param within a CSS selector that narrows the search
   */
  async click(name: string, within = "body"): Promise<void> {
    const found = await this.#find(
      `${within} :is(button, a, summary, label, [role], th, td, li, input)`,
      name,
    );
    await found.click();
  }

  /** Replaces the contents of the field with this label. */
  async fill(label: string, text: string, within = "body"): Promise<void> {
    const field = await this.#find(`${within} :is(input, textarea, select)`, label);
    if (await field.evaluate((element) => element.tagName === "SELECT")) {
      await field.select(text);
      return;
    }
    if (await field.evaluate((element) => (element as unknown as PageField).type === "datetime-local")) {
      // Set the value directly, because the keystrokes for a date field depend on the locale.
      await field.evaluate((element, value) => {
        (element as unknown as PageField).value = value;
        element.dispatchEvent(new Event("input", { bubbles: true }));
      }, text);
      return;
    }
    await field.focus();
    await field.evaluate((element) => (element as unknown as { select?: () => void }).select?.());
    await this.page.keyboard.press("Backspace");
    await field.type(text);
  }

  /** Selects a local file in the file input. */
  async choose(path: string, within = "body"): Promise<void> {
    const field = await this.page.waitForSelector(`${within} input[type=file]`);
    // deno-lint-ignore no-explicit-any -- the types of pages are not loaded here
    await (field as ElementHandle<any>).uploadFile(path);
  }

  /** Saves the page's future downloads in the directory. */
  async saveInto(directory: string): Promise<void> {
    const session = await this.page.createCDPSession();
    await session.send("Page.setDownloadBehavior", { behavior: "allow", downloadPath: directory });
  }

  /** Waits until the page shows this text. */
  async see(text: string | RegExp): Promise<void> {
    await this.#until(
      `see ${text}`,
      (shown) => typeof text === "string" ? shown.includes(text) : text.test(shown),
    );
  }

  /** Waits until the page no longer shows this text. */
  async miss(text: string | RegExp): Promise<void> {
    await this.#until(
      `miss ${text}`,
      (shown) => typeof text === "string" ? !shown.includes(text) : !text.test(shown),
    );
  }

  /** Returns the page's visible text. */
  text(): Promise<string> {
    return this.page.evaluate("document.body.innerText") as Promise<string>;
  }

  async #until(goal: string, isDone: (shown: string) => boolean): Promise<void> {
    const endMs = performance.now() + WAIT_MS_MAX;
    for (;;) {
      const shown = await this.text();
      if (isDone(shown)) return;
      if (performance.now() > endMs) {
        throw new Error(`Did not ${goal} within ${WAIT_MS_MAX} ms; the page shows:\n${shown}`);
      }
      await new Promise((resolve) => setTimeout(resolve, 30));
    }
  }

  /**
   * Waits for a visible, enabled element whose name starts with `name`. If several match, controls are
   * preferred to table cells, and shorter names to longer names.
   */
  async #find(selector: string, name: string): Promise<ElementHandle> {
    const find = (selector: string, name: string) => {
      const { document, getComputedStyle } = globalThis as unknown as PageGlobals;
      const tidy = (text: string | null | undefined) => (text ?? "").replace(/\s+/g, " ").trim();
      const usable = [...document.querySelectorAll(selector)].filter((element) =>
        element.getClientRects().length > 0 && !element.matches(":disabled") &&
        getComputedStyle(element).visibility === "visible"
      );
      const namesOf = (element: PageElement) =>
        [
          element.getAttribute("aria-label"),
          element.getAttribute("placeholder"),
          // A list's text is its options, which could match while the wanted field is still loading.
          element.matches("select") ? "" : element.innerText,
          ...[...element.labels ?? []].flatMap((
            label,
          ) => [label.innerText, label.querySelector("span")?.innerText]),
        ].map(tidy);
      const lengthOf = (element: PageElement) =>
        Math.min(...namesOf(element).filter((own) => own.startsWith(name)).map((own) => own.length));
      const rankOf = (element: PageElement) => element.matches("th, td, li") ? 1 : 0;
      return usable.filter((element) => lengthOf(element) < Infinity)
        .toSorted((a, b) => rankOf(a) - rankOf(b) || lengthOf(a) - lengthOf(b))[0] ?? null;
    };
    try {
      const handle = await this.page.waitForFunction(find, { polling: 30 }, selector, name);
      const element = handle.asElement();
      if (element !== null) return element as ElementHandle;
    } catch (cause) {
      throw new Error(`Found nothing called "${name}" to use; the page shows:\n${await this.text()}`, {
        cause,
      });
    }
    throw new Error(`"${name}" is not an element`);
  }
}

interface PageField {
  readonly type: string;
  value: string;
}

/** The subset of the DOM used above. This project does not load the DOM types. */
interface PageElement {
  readonly innerText: string | undefined;
  readonly labels?: Iterable<PageElement> | null;
  getAttribute(name: string): string | null;
  getClientRects(): { readonly length: number };
  matches(selector: string): boolean;
  querySelector(selector: string): PageElement | null;
}

interface PageGlobals {
  readonly document: { querySelectorAll(selector: string): Iterable<PageElement> };
  getComputedStyle(element: PageElement): { readonly visibility: string };
}
