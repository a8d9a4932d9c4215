/** Steps that several of the console's browser tests share. */
import { eventually } from "../../cluster/process_cluster.ts";
import type { ConsolePage } from "../console_browser.ts";

export const GRID = "[role=grid]";

/** Replaces the editor's text by pasting. */
export async function write(page: ConsolePage, sql: string): Promise<void> {
  const editor = await page.page.waitForSelector(".cm-content");
  await editor!.click();
  await page.page.keyboard.down("Control");
  await page.page.keyboard.press("a");
  await page.page.keyboard.up("Control");
  await page.page.evaluate(
    `{
      const clipboardData = new DataTransfer();
      clipboardData.setData("text/plain", ${JSON.stringify(sql)});
      const event = new ClipboardEvent("paste", { clipboardData, bubbles: true, cancelable: true });
      document.querySelector(".cm-content").dispatchEvent(event);
    }`,
  );
}

export async function pressWithControl(page: ConsolePage, key: "Enter"): Promise<void> {
  await page.page.keyboard.down("Control");
  await page.page.keyboard.press(key);
  await page.page.keyboard.up("Control");
}

export async function openCell(page: ConsolePage, text: string): Promise<void> {
  await page.click(text, `${GRID} tbody`);
  await page.page.keyboard.press("Enter");
}

/** Waits for a download, which the browser writes asynchronously, and returns its text. */
export async function readSaved(path: string): Promise<string> {
  await eventually("the download has finished", async () => (await Deno.stat(path)).size > 0);
  return await Deno.readTextFile(path);
}

/** Opens a route in the same page, such as `data/shop`. */
export async function visit(page: ConsolePage, route: string): Promise<void> {
  await page.page.evaluate(`location.hash = ${JSON.stringify(`#/${route}`)}`);
}

/** Delays the next request whose body contains `text` until the page calls `release()`. */
export async function holdRequest(page: ConsolePage, text: string): Promise<void> {
  await page.page.evaluate(`{
    const send = fetch;
    globalThis.release = undefined;
    globalThis.fetch = async (url, init) => {
      if (String(init?.body).includes(${JSON.stringify(text)})) {
        globalThis.fetch = send;
        await new Promise((resolve) => globalThis.release = resolve);
      }
      return await send(url, init);
    };
  }`);
}

export async function untilHeld(page: ConsolePage): Promise<void> {
  await page.page.waitForFunction("globalThis.release !== undefined", { polling: 30 });
}

/**
 * Takes the page offline at the next request whose URL or body contains `text`, until it calls `reconnect()`.
 * @param isDelivered whether the node receives that request, so that only its response is lost
 */
export async function disconnectAt(page: ConsolePage, text: string, isDelivered = true): Promise<void> {
  await page.page.evaluate(`{
    const send = fetch;
    const now = performance.now.bind(performance);
    let skippedMs = 0;
    performance.now = () => now() + skippedMs;
    globalThis.isOffline = false;
    globalThis.reconnect = () => globalThis.fetch = send;
    globalThis.fetch = async (url, init) => {
      if (!isOffline && !(url + init?.body).includes(${JSON.stringify(text)})) return await send(url, init);
      if (!isOffline && ${isDelivered}) await send(url, init);
      isOffline = true;
      // Use up the client's time for retries.
      skippedMs += 600_000;
      throw new TypeError("Failed to fetch");
    };
  }`);
}
