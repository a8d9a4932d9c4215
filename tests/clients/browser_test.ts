/** Runs the client and the recipes of docs/browser.md in Chromium. */
import { deepEqual, equal, match, rejects } from "node:assert/strict";
import type { Page } from "puppeteer-core";
import { eventually } from "../cluster/process_cluster.ts";
import { ADMIN_TOKEN, type Site, startSite, tokenFor } from "./browser/site.ts";
import { hasBrowser } from "./console_browser.ts";

/** Keeps the user's name and the number of posts in `seen`, and waits for the first result. */
const watchStatus = (client = "db") => `new Promise((resolve, onError) =>
    ${client}.module("blog").status.watch((status) => resolve(seen = status), { onError }))`;

async function sees(page: Page, expected: unknown, expression = "seen"): Promise<void> {
  await page.waitForFunction(`${expression} === ${JSON.stringify(expected)}`, { polling: 30 });
}

async function manyTabs({ open, node }: Site): Promise<void> {
  const tabs: Page[] = [];
  for (let i = 0; i < 10; i++) {
    const tab = await open(tokenFor(`user${i}`));
    tabs.push(tab);
    await tab.evaluate(watchStatus());
    await tab.evaluate(`blog.add("Hello")`);
  }
  const allSee = (count: number) => Promise.all(tabs.map((tab, i) => sees(tab, `user${i} ${count}`)));
  await allSee(10);

  await tabs.pop()!.close();
  const frozen = await Promise.all(tabs.slice(1).map((tab) => tab.createCDPSession()));
  for (const session of frozen) await session.send("Page.setWebLifecycleState", { state: "frozen" });
  await tabs[0]!.evaluate(`blog.add("While the other tabs are frozen")`);
  await sees(tabs[0]!, "user0 11");
  for (const session of frozen) await session.send("Page.setWebLifecycleState", { state: "active" });
  await allSee(11);

  await node.kill();
  node.start();
  await eventually("the node is ready", async () => (await node.request("GET", "/readyz")).status === 200);
  for (const count of [12, 13]) {
    await tabs[0]!.evaluate(`blog.add("After a restart")`);
    await allSee(count);
  }
}

async function manyClients({ open }: Site): Promise<void> {
  const page = await open(ADMIN_TOKEN);
  await page.evaluate(`(async () => {
    seen = 0;
    const count = async (results) => { for await (const _ of results) seen++; };
    globalThis.clients = Array.from({ length: 7 }, (_, i) => newClient({ database: "team" + i }));
    for (const each of clients) {
      const { index } = await each.execute("CREATE TABLE t (v)");
      count(each.changes({ after: index, tables: ["t"] }));
      count(each.live("SELECT * FROM t"));
    }
  })()`);
  await sees(page, 7);
  for (const count of [21, 35]) {
    await page.evaluate(`Promise.all(clients.map((each) => each.execute("INSERT INTO t VALUES (1)")))`);
    await sees(page, count);
  }
  await page.evaluate(`
    var jobs = 0;
    clients.forEach(async (each) => {
      for await (const job of each.jobs("mail")) await job.done().then(() => jobs++);
    })`);
  for (const count of [7, 14]) {
    await page.evaluate(`Promise.all(clients.map((each) => each.jobs.add("mail")))`);
    await sees(page, count, "jobs");
  }
}

async function withoutSockets({ open, node }: Site): Promise<void> {
  const strict = await open(tokenFor("ann"), `connect-src ${node.url}`);
  await strict.evaluate(watchStatus());
  await strict.evaluate(`blog.add("Hello")`);
  await sees(strict, "ann 1");

  const custom = await open(tokenFor("bob"));
  for (let i = 0; i < 5; i++) {
    await custom.evaluate(watchStatus("newClient({ fetch: (...all) => fetch(...all) })"));
  }
  const blocked = `db.module("blog", { timeoutMs: 200 }).add("Blocked").catch((error) => error.message)`;
  match(await strict.evaluate(blocked) as string, /all six of the browser's connections/);
}

async function reactHook({ open, db }: Site): Promise<void> {
  await db.execute("INSERT INTO post (body) VALUES ('apple'), ('banana')");
  const page = await open(tokenFor("ann"));
  await page.evaluate(`
    var root = createRoot(document.querySelector("main")), renders = new Set(), started = 0, stopped = 0;
    var counted = { watch({ text }, ...rest) {
      const stop = blog.search.watch(text, ...rest);
      started++;
      return () => (stopped++, stop());
    } };
    function Results({ text }) {
      const { data, error } = useWatch(counted, { text });
      const shown = text + ": " + (error?.code ?? data?.map(({ body }) => body).sort() ?? "loading");
      renders.add(shown);
      return shown;
    }
    var show = (text) =>
      root.render(React.createElement(React.StrictMode, null, React.createElement(Results, { text })));`);
  const steps = [
    [`show("a")`, "a: apple"],
    [`blog.add("apricot")`, "a: apple,apricot"],
    [`show(null)`, "null: procedure_failed"],
    [`show("b")`, "b: banana"],
  ] as const;
  for (const [action, shown] of steps) {
    await page.evaluate(action);
    await sees(page, shown, "document.body.innerText");
  }
  const expected = ["a: loading", "null: loading", "b: loading", ...steps.map(([, shown]) => shown)];
  deepEqual(await page.evaluate("[...renders].sort()"), expected.sort());
  // StrictMode runs the first effect twice.
  deepEqual(await page.evaluate("root.unmount(), [started, stopped]"), [4, 4]);
}

async function guestAccess({ open, db }: Site): Promise<void> {
  const [guest, ann] = [await open(tokenFor("guest", { is_anonymous: true })), await open(tokenFor("ann"))];
  await guest.evaluate(`void blog.search.watch("hello", (posts) => seen = posts.length)`);
  await sees(guest, 0);
  await ann.evaluate(`blog.add("Hello")`);
  await sees(guest, 1);
  await rejects(guest.evaluate(`blog.add("Spam")`), /Sign in first/);
  await rejects(guest.evaluate(watchStatus()), /Sign in first/);
  const { index } = await db.query("SELECT 1");
  for (
    const call of [
      `db.live("SELECT * FROM post").next()`,
      `db.module("blog", { asOf: ${index} }).search("hello")`,
    ]
  ) equal(await guest.evaluate(`${call}.catch((error) => error.code)`), "forbidden", call);
}

async function searchBox({ open, db }: Site): Promise<void> {
  const page = await open(tokenFor("ann"));
  const finds = async (ids: number[], ...texts: string[]) => {
    for (const text of texts) {
      const posts = await page.evaluate(`blog.search(${JSON.stringify(text)})`) as { id: number }[];
      deepEqual(posts.map(({ id }) => id), ids, text);
    }
  };
  await db.execute("INSERT INTO post VALUES (1, 'I can''t send e-mail'), (2, 'Salt and crème 🙂 हिन्दी')");
  await finds([1], "can't", "can’t", "can'", "e-mail", "e-m", `"send`, `"send" mail`, "se*", "send\0mail");
  await finds(
    [2],
    "AND",
    "salt AND",
    "(salt",
    "^salt:",
    "creme",
    "cre\u0300me",
    "salt 🙂",
    "salt ❤️",
    "हिन्दी",
  );
  await finds(
    [],
    "",
    " ",
    "*",
    `"`,
    "\0",
    "🙂",
    "❤️",
    "\ud83d",
    "NEAR(",
    "NOT",
    "salt OR send",
    "x ".repeat(9_999),
  );
  await db.execute("UPDATE post SET id = 3, body = 'pepper' WHERE id = 2");
  await db.execute("REPLACE INTO post VALUES (1, 'sugar')");
  await finds([3], "pep");
  await finds([1], "sug");
  await db.execute("DELETE FROM post WHERE id = 3");
  await finds([], "salt", "mail", "pepper");
}

async function searchPage({ open, db, node }: Site): Promise<void> {
  await db.execute("INSERT INTO post (body) VALUES ('I can''t <b>print</b>'), ('Other')");
  const page = await open(tokenFor("ann"));
  await page.evaluate(`var NODE_URLS = ["${node.url}"], getToken = () => "${tokenFor("ann")}"; showPage()`);
  await (await page.waitForSelector("input"))!.type(`can't "pri\n`);
  await sees(page, "I can't <b>print</b>", "document.body.textContent");
  await db.execute("UPDATE post SET body = 'Solved'");
  await sees(page, "", "document.body.textContent");
}

const STEPS = {
  "ten tabs write and receive their own updates, even if tabs freeze or the node restarts": manyTabs,
  "live queries, change feeds and job workers of seven clients do not block writes": manyClients,
  "a strict policy or a custom fetch uses HTTP, and a timeout names the connection limit": withoutSockets,
  "the React hook follows its input, reports errors and unsubscribes": reactHook,
  "guests can call only public procedures": guestAccess,
  "search accepts any text, and its index follows the table": searchBox,
  "the search page shows live results for typed text": searchPage,
};

Deno.test("the client works in a browser", { ignore: !hasBrowser }, async (test) => {
  await using stack = new AsyncDisposableStack();
  const site = await startSite(stack);
  for (const [name, step] of Object.entries(STEPS)) {
    await test.step(name, () => step(site).finally(site.reset));
  }
});
