/** Browser tests for the console's "Code and jobs" view. */
import { deepEqual, equal, match, ok } from "node:assert/strict";
import { connect } from "../../../net/client/mod.ts";
import { PERMISSIONS } from "../../../net/cli/self_command.ts";
import { eventually, PRESENT_PROGRAM } from "../../cluster/process_cluster.ts";
import { type ConsolePage, hasBrowser } from "../console_browser.ts";
import { sharedBrowser, sharedCluster, sharedNode, TOKEN } from "./fixtures.ts";

const SHOP = `import { procedures, reads } from "walraft/procedures";
export default procedures({
  buy(db, input: { item: number }) {
    console.log("<i>buying</i>", input.item);
    const item = db.first("SELECT stock FROM item WHERE id = ? AND stock > 0", [input.item]);
    if (!item) throw new Error("Sold <b>out</b>");
    db.run("UPDATE item SET stock = stock - 1 WHERE id = ?", [input.item]);
    return { note: "<img src=x>", id: 9007199254740993n };
  },
  check() { throw new Error("Nothing to <u>check</u>"); },
  ...reads({ stock: (db) => db.all("SELECT * FROM item") }),
}, {
  migrations: ["CREATE TABLE item(id INTEGER PRIMARY KEY, stock INTEGER)", "INSERT INTO item VALUES (7, 1)"],
  timers: { check: { every: "1h" } },
});`;

/** Runs shell commands in a temporary directory, with the `walraft` under test on the PATH. */
class Shell {
  readonly directory: string;

  constructor(directory: string) {
    this.directory = directory;
  }

  static async open(): Promise<Shell> {
    const directory = await Deno.makeTempDir({ prefix: "walraft-console-" });
    const command = [Deno.execPath(), "run", ...PERMISSIONS, PRESENT_PROGRAM].map((word) => `'${word}'`);
    await Deno.writeTextFile(`${directory}/walraft`, `#!/bin/sh\nexec ${command.join(" ")} "$@"\n`, {
      mode: 0o755,
    });
    return new Shell(directory);
  }

  async run(lines: string): Promise<void> {
    const { success, stderr } = await new Deno.Command("sh", {
      args: ["-ec", lines],
      cwd: this.directory,
      env: { PATH: `${this.directory}:${Deno.env.get("PATH")}`, WALRAFT_TOKEN: TOKEN },
    }).output();
    ok(success, new TextDecoder().decode(stderr));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Deno.remove(this.directory, { recursive: true });
  }
}

async function enter(page: ConsolePage, token: string): Promise<void> {
  await page.fill("Token", token);
  await page.click("Sign in");
}

async function call(page: ConsolePage, input: string, button = "Call"): Promise<void> {
  await page.fill("Input as JSON", input, "dialog");
  await page.click(button, "dialog .buttons");
}

Deno.test({
  name: "the console's example commands deploy a procedure that it can then call",
  ignore: !hasBrowser,
  fn: async () => {
    const cluster = await sharedCluster();
    const browser = await sharedBrowser();
    await using shell = await Shell.open();
    const page = await browser.open(`${cluster.nodes[0]!.url}/console/#/code`);
    await enter(page, TOKEN);
    await page.see("Run these commands to deploy an example");
    const lines = await page.page.$eval(
      ".lines pre",
      (pre) => (pre as unknown as { innerText: string }).innerText,
    );
    equal(lines.split("\n").length, 2);
    await shell.run(lines);
    // Wait until the page has selected the new database, so that it does not change during the next click.
    await page.see(/Database\s+main/);
    await page.click("Call hello.hello");
    await page.click("Call", "dialog .buttons");
    await page.see(/Result.*\s+"Hello"/);
    await page.click("Close", "dialog");
    await page.click("Remove hello");
    await page.click("Remove module", "dialog");
    await page.see("Run these commands to deploy an example");
    deepEqual(page.faults, []);
  },
});

Deno.test({
  name: "the console calls procedures, and shows what they return, print and throw",
  ignore: !hasBrowser,
  fn: async (test) => {
    const cluster = await sharedCluster();
    const browser = await sharedBrowser();
    await using shell = await Shell.open();
    const { url } = cluster.nodes[0]!;
    const client = connect(url, { token: TOKEN });
    const database = client.database("shop");
    const stock = async () => (await database.first("SELECT stock FROM item"))?.stock;
    await Deno.writeTextFile(`${shell.directory}/shop.ts`, SHOP);
    await shell.run(`walraft deploy shop.ts --database shop --url ${url}`);
    const page = await browser.open(`${url}/console/#/code/shop`);
    await enter(page, TOKEN);

    await test.step("a dry run reports what would change", async () => {
      await page.see(/check\s+Runs every 1 h, next at/);
      await page.click("Call shop.buy");
      await call(page, "{item: 7}");
      await page.see("The input is not valid JSON");
      await call(page, `{"item": 7}`, "Dry run");
      await page.see("item: 1 changed");
      equal(await stock(), 1);
    });

    await test.step("markup is escaped and large integers are exact", async () => {
      await call(page, `{"item": 7}`);
      await page.see(`"note": "<img src=x>"`);
      await page.see(`"int64": "9007199254740993"`);
      await page.see("<i>buying</i> 7");
      equal(await stock(), 0);
    });

    await test.step("an error shows the line in the source file", async () => {
      await call(page, `{"item": 7}`);
      await page.see("Sold <b>out</b>");
      await page.see(/at buy \(shop\.ts:6:\d+\)/);
      await page.see("<i>buying</i> 7");
      await page.page.keyboard.press("Escape");
    });

    await test.step("only buttons that the token can use are shown", async () => {
      await database.jobs.add("mail", null, { retries: 0 });
      for await (const job of database.jobs("mail")) {
        await job.fail("no server");
        break;
      }
      const openAs = async (right: "read" | "write") => {
        const { token } = await client.createToken({ role: "client", grants: [{ database: "shop", right }] });
        const page = await browser.open(`${url}/console/#/code/shop`);
        await enter(page, token);
        await page.see("no server");
        return page;
      };
      const buttonsOf = (page: ConsolePage) =>
        page.page.$$eval(
          "main button",
          (all) => all.map((each) => (each as unknown as { innerText: string }).innerText),
        );
      const reader = await openAs("read");
      deepEqual(await buttonsOf(reader), ["Call…", "mail"]);
      await reader.click("Call shop.stock");
      await reader.click("Call", "dialog .buttons");
      await reader.see(`"stock": 0`);
      const writer = await openAs("write");
      deepEqual(await buttonsOf(writer), ["Call…", "Call…", "Call…", "mail", "Retry", "Remove…"]);
      await writer.click("Call shop.buy");
      await call(writer, `{"item": 7}`, "Dry run");
      await writer.see("Sold <b>out</b>");
      await writer.page.keyboard.press("Escape");
      await writer.click("Retry job 1");
      await writer.see("1 job will be retried");
      deepEqual([...reader.faults, ...writer.faults], []);
    });
    deepEqual(page.faults, []);
  },
});

Deno.test({
  name: "the console shows jobs live and manages failed jobs",
  ignore: !hasBrowser,
  fn: async (test) => {
    const cluster = await sharedNode();
    const browser = await sharedBrowser();
    const { url } = cluster.nodes[0]!;
    const { jobs } = connect(url).database("shop");
    const failAll = async (names: string, count: number) => {
      for await (const job of jobs(names)) {
        await job.fail("no <b>server</b>\nat line 7", { final: true });
        if (--count === 0) break;
      }
    };
    await jobs.add("mail.receipt", { to: "<i>Anna</i>" });
    const page = await browser.open(`${url}/console/#/code/shop`);
    await page.see(/mail\.receipt\s+1\s+0\s+0/);

    await test.step("a failed job can be retried or removed", async () => {
      await failAll("mail.*", 1);
      await page.see(/mail\.receipt\s+0\s+0\s+1/);
      await page.see("no <b>server</b>");
      await page.click("Retry job 1");
      await page.see(/mail\.receipt\s+1\s+0\s+0/);
      await failAll("mail.*", 1);
      await page.click("Remove job 1");
      await page.see("at line 7");
      await page.see(`"to": "<i>Anna</i>"`);
      await page.click("Remove job", "dialog");
      await page.see("Jobs\n\nNo jobs yet");
      deepEqual(await jobs.list(), []);
    });

    await test.step("a job that awaits a retry shows its last error", async () => {
      await jobs.add("mail.later", 1);
      for await (const job of jobs("mail.later")) {
        await job.fail("mailbox full\nat line 9", { delayMs: 3_600_000 });
        break;
      }
      await page.see(/1 job awaiting a retry\s+mail\.later job \d+, attempt 2 due .*\s+mailbox full/);
      await page.click("mail.later");
      await page.see("at line 9");
      await page.click("Close", "dialog");
      await jobs.remove({ names: "mail.later" });
      await page.see("No jobs yet");
    });

    await test.step("jobs are not polled while the page is hidden", async () => {
      const asked = { jobs: 0, cluster: 0 };
      await page.page.evaluate(
        `Object.defineProperty(document, "hidden", { value: true, configurable: true })`,
      );
      page.page.on("request", (request) => {
        if (request.url().endsWith("/query")) asked.jobs++;
        if (request.url().endsWith("/cluster")) asked.cluster++;
      });
      await jobs.add("sms");
      await eventually("the page has polled the cluster status", () => Promise.resolve(asked.cluster >= 12));
      // Three polls may already have been scheduled: one for modules, one for timers and one for jobs.
      // The last takes two queries.
      ok(asked.jobs <= 4, `${asked.jobs} questions`);
      await page.page.evaluate(
        `delete document.hidden; document.dispatchEvent(new Event("visibilitychange"))`,
      );
      await page.see(/sms\s+1\s+0\s+0/);
    });

    await test.step("long lists expand on request, and bulk actions apply to all failed jobs", async () => {
      await jobs.add(Array.from({ length: 1_000 }, (_, i) => ({ name: `import.${i % 40}`, data: i })));
      await page.see("Show 31 more names");
      await failAll("import.*", 25);
      await page.see("25 failed jobs");
      await page.click("Show 5 more failed jobs");
      await page.miss("more failed jobs");
      await page.click("Retry all");
      await page.see("25 jobs will be retried");
      await page.miss("failed job");
      await failAll("import.*", 2);
      await page.click("Remove all");
      await page.click("Remove failed jobs", "dialog");
      await page.see("Removed 2 jobs");
      match(await page.text(), /sms\s+1\s+0\s+0|Show \d+ more names/);
    });
    deepEqual(page.faults, []);
  },
});
