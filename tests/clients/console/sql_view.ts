/** Browser tests for the console's SQL view. */
import { deepEqual, equal } from "node:assert/strict";
import { connect } from "../../../net/client/mod.ts";
import { eventually } from "../../cluster/process_cluster.ts";
import { hasBrowser } from "../console_browser.ts";
import { pressWithControl, write } from "./page_actions.ts";
import { sharedBrowser, sharedNode } from "./fixtures.ts";

Deno.test({
  name: "the console runs SQL",
  ignore: !hasBrowser,
  fn: async (test) => {
    const cluster = await sharedNode();
    const url = cluster.nodes[0]!.url;
    const database = connect(url).database("shop");
    await database.execute("CREATE TABLE item (id INTEGER PRIMARY KEY, name TEXT)");
    const browser = await sharedBrowser();
    const page = await browser.open(`${url}/console/#/sql/shop`);

    await test.step("a script with a transaction shows each result", async () => {
      await write(
        page,
        `BEGIN; INSERT INTO item VALUES (1, 'it''s; one'), (2, 'two'); SELECT count(*) AS "so many" FROM item; COMMIT;
        SELECT 9007199254740993 AS large, 3.0 AS real, 1 AS same, 2 AS same`,
      );
      await page.click("Run all");
      await page.see("2 statements committed, 2 rows changed");
      await page.see("so many");
      await page.see(/9007199254740993\s+3\.0\s+1\s+2/);
      equal((await database.first("SELECT name FROM item"))?.name, "it's; one");
    });

    await test.step("Ctrl-Enter runs the statement at the cursor", async () => {
      await write(page, "SELECT 'first' AS a;\nSELECT 'sec' || 'ond' AS b");
      await pressWithControl(page, "Enter");
      await page.see("second");
      await page.miss(/^first$/m);
    });

    await test.step("last_insert_rowid() sees the previous statement's insert", async () => {
      await write(page, "INSERT INTO item (id) VALUES (77);\nSELECT last_insert_rowid() + 1000");
      await page.click("Run all");
      await page.see("1077");
    });

    await test.step("an error is underlined at its position", async () => {
      await write(page, "SELECT 'ä';\nSELECT nme FROM item");
      await page.click("Run all");
      await page.see("no such column: nme");
      const marked = await page.page.waitForSelector(".cm-lintRange-error");
      equal(
        await marked!.evaluate((element) => (element as unknown as { innerText: string }).innerText),
        "nme",
      );
    });

    await test.step("only the first rows of a large result are fetched", async () => {
      await write(page, "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT i FROM n");
      await page.click("Run");
      await page.see("the first 1,000 rows");
    });

    await test.step("canceling a long statement stops it on the node", async () => {
      await write(
        page,
        "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT max(i) FROM n",
      );
      await page.click("Run");
      await page.see("Running");
      await page.click("Cancel");
      await page.see("Canceled");
      await eventually(
        "the statement has stopped",
        async () => (await database.activity()).entries.length === 0,
      );
    });

    await test.step("a destructive statement runs only after confirmation", async () => {
      await database.batch([
        "CREATE TABLE task (id INTEGER PRIMARY KEY, title TEXT)",
        "CREATE TABLE tag (task REFERENCES task ON DELETE CASCADE)",
        "INSERT INTO task VALUES (1, 'a'), (2, 'b'), (3, 'c')",
        "INSERT INTO tag VALUES (1)",
      ]);
      const count = async () => (await database.first("SELECT count(*) AS n FROM task"))?.n;
      const cases: [sql: string, effect: string | RegExp][] = [
        ["DELETE FROM task", /(?=[^]*removes 3 rows from task)[^]*removes 1 row from tag/],
        ["WITH x AS (SELECT 1 WHERE 1) UPDATE task SET title = 'x'", "This changes 3 rows in task"],
        [
          "BEGIN; INSERT INTO task VALUES (4, 'd'); DELETE FROM task; COMMIT",
          "This removes 4 rows from task",
        ],
        [
          "PRAGMA foreign_keys = OFF; DROP TABLE task; DELETE FROM tag WHERE true",
          "This removes 3 rows from task",
        ],
        ["ALTER TABLE task DROP COLUMN title; SELECT 1", "a column with its value in every row"],
      ];
      for (const [sql, effect] of cases) {
        await write(page, sql);
        await page.click(sql.includes(";") ? "Run all" : "Run");
        await page.see(effect);
        // The Cancel button has the focus, so pressing Enter again does not destroy any data.
        await page.page.keyboard.press("Enter");
        await page.see("Canceled: the");
        equal(await count(), 3, sql);
      }
      deepEqual(await database.first("SELECT title FROM task, tag"), { title: "a" });
      await write(
        page,
        "DROP TABLE IF EXISTS missing; DELETE FROM task WHERE id = 3; DELETE FROM task; DROP TABLE tag",
      );
      await page.click("Run all");
      await page.see("This removes 2 rows from task");
      await page.click("Run statement", "dialog");
      await page.see("This drops 1 schema object");
      await page.click("Run statement", "dialog");
      await page.see(/DROP TABLE tag\s+Done/);
      equal(await count(), 0);
    });

    await test.step("the plan is shown, and the draft and history survive a reload", async () => {
      await write(page, "SELECT * FROM item WHERE name = 'two'");
      await page.click("Plan");
      await page.see("SCAN item");
      await page.page.reload();
      await page.see("SELECT * FROM item WHERE name = 'two'");
      await page.click("History");
      await page.click("SELECT 'ä'", ".history");
      await page.see("SELECT nme FROM item");
    });
    deepEqual(page.faults, []);
  },
});

Deno.test({
  name: "the first statement on an empty cluster creates a database and keeps its result on screen",
  ignore: !hasBrowser,
  fn: async () => {
    const cluster = await sharedNode();
    const browser = await sharedBrowser();
    const page = await browser.open(`${cluster.nodes[0]!.url}/console/#/data`);
    await page.see("No database yet");
    await page.see("New table from a file");
    await page.click("SQL view");
    await write(page, "CREATE TABLE first (a)");
    await pressWithControl(page, "Enter");
    await page.see("Done");
    await page.see("As of");
    await page.see("Done");
    await page.click("Data", "nav");
    await page.see(/1 table\s+first/);
    deepEqual(page.faults, []);
  },
});
