/** Browser tests that the console runs each action once and reports its true outcome. */
import { deepEqual, equal, ok } from "node:assert/strict";
import { connect } from "../../../net/client/mod.ts";
import { hasBrowser } from "../console_browser.ts";
import { sharedBrowser, sharedNode } from "./fixtures.ts";
import { GRID, holdRequest, pressWithControl, untilHeld, visit, write } from "./page_actions.ts";

const RUN = ".run-bar .primary:enabled";

Deno.test({
  name: "the console runs a script once, and reports what an interrupted one committed",
  ignore: !hasBrowser,
  fn: async (test) => {
    const url = (await sharedNode()).nodes[0]!.url;
    const database = connect(url).database("shop");
    await database.execute("CREATE TABLE t (n UNIQUE)");
    const page = await (await sharedBrowser()).open(`${url}/console/#/sql/shop`);
    const { mouse, keyboard } = page.page;
    /** Waits for the script to end, and then deletes and counts its rows. */
    const takeCount = async () => {
      await page.page.waitForSelector(RUN);
      return (await database.execute("DELETE FROM t WHERE true")).changes;
    };
    const inserts = (...values: number[]) => values.map((n) => `INSERT INTO t VALUES (${n});`).join("\n");

    await test.step("a double click runs once, even if the write finishes between the clicks", async () => {
      await write(page, "INSERT INTO t VALUES (NULL)");
      await page.click("Run");
      await page.see("1 row changed");
      await page.page.waitForSelector(RUN);
      const session = await page.page.createCDPSession();
      const { x, y } = await (await page.page.$(RUN))!.clickablePoint();
      await mouse.move(x, y);
      for (const type of ["mousePressed", "mouseReleased"] as const) {
        await session.send("Input.dispatchMouseEvent", { type, x, y, button: "left", clickCount: 2 });
      }
      equal(await takeCount(), 1);
    });

    await test.step("a held shortcut runs once", async () => {
      await write(page, "INSERT INTO t VALUES (NULL), (NULL)");
      await keyboard.down("Control");
      await keyboard.down("Enter");
      await page.see("2 rows changed");
      await keyboard.down("Enter");
      await keyboard.up("Enter");
      await keyboard.up("Control");
      equal(await takeCount(), 2);
    });

    await test.step("a running script cannot be started again", async () => {
      await write(page, "INSERT INTO t VALUES (NULL)");
      await holdRequest(page, "INSERT");
      await page.click("Run");
      await untilHeld(page);
      await page.page.click(".cm-content");
      await pressWithControl(page, "Enter");
      await page.page.evaluate("release()");
      await page.see("1 row changed");
      equal(await takeCount(), 1);
    });

    await test.step("an error names its statement, its line and the earlier commits", async () => {
      await write(page, inserts(1, 2, 1, 3));
      await page.click("Run all");
      await page.see("The script stopped at line 3: INSERT INTO t VALUES (1)");
      await page.see("2 statements committed, the last on line 2");
      await page.page.waitForSelector(".cm-lineNumbers");
      equal(await takeCount(), 2);

      await write(page, `BEGIN;\n${inserts(1, 1, 2)}\nCOMMIT`);
      await page.click("Run all");
      await page.see(/rolled back[^]*stopped at line 3[^]*Nothing was committed/);
      equal(await takeCount(), 0);

      await write(page, `${inserts(1)}\nBEGIN;\n${inserts(2)}`);
      await page.click("Run all");
      await page.see("Add a COMMIT if it is missing");
      await page.see(/stopped at line 2: BEGIN\s+1 statement committed/);
      equal(await takeCount(), 1);
    });

    await test.step("the counts omit reports and statements that were rolled back", async () => {
      const partial = `BEGIN; ${inserts(1)} SAVEPOINT s; ${inserts(2)} ${inserts(3)} ROLLBACK TO s; COMMIT;`;
      await write(page, partial);
      await page.click("Run all");
      await page.see("1 statement committed, 1 row changed");
      equal(await takeCount(), 1);

      await write(page, `${partial}\nBEGIN; ${inserts(4)} ROLLBACK; SELECT nope`);
      await page.click("Run all");
      await page.see("1 statement committed, the last on line 1");
      equal(await takeCount(), 1);

      await write(page, "PRAGMA table_info(t); SELECT nope");
      await page.click("Run all");
      await page.see("Nothing was committed");
    });

    await test.step("a long script shows its result sets and its last messages", async () => {
      const many = inserts(...Array(105).keys());
      await write(page, `SELECT 'fir' || 'st'; ${many} SELECT count(*) || ' in all' FROM t`);
      await page.click("Run all");
      await page.see(/7 earlier results not shown[^]*first[^]*105 in all/);
      equal(await takeCount(), 105);
    });

    await test.step("Cancel waits for the write in flight, and counts it", async () => {
      await write(page, inserts(1, 2, 3, 4));
      await holdRequest(page, "(3)");
      await page.click("Run all");
      await untilHeld(page);
      await page.page.evaluate(`addEventListener("click", release, { once: true })`);
      await page.click("Cancel");
      await page.see("Canceled");
      // On a slow machine, the wait can end before the response arrives.
      const isInDoubt = (await page.text()).includes("line 3 may have committed");
      if (!isInDoubt) await page.see("3 statements committed, the last on line 3");
      const count = await takeCount();
      ok(isInDoubt ? count <= 3 : count === 3);
    });

    await test.step("leaving the view reports the commits, and the write whose outcome is unknown", async () => {
      await write(
        page,
        `${inserts(1)}
        WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) INSERT INTO t SELECT max(i) FROM n;
        ${inserts(2)}`,
      );
      await holdRequest(page, "RECURSIVE");
      await page.click("Run all");
      await untilHeld(page);
      await page.page.evaluate("release()");
      await page.click("Data", "nav");
      await page.see(/You left a running script[^]*1 statement committed[^]*line 2 may have committed/);
      deepEqual((await database.query("SELECT n FROM t")).rows, [{ n: 1 }]);
    });
    deepEqual(page.faults, []);
  },
});

Deno.test({
  name: "the Data view reports the true outcome of an edit",
  ignore: !hasBrowser,
  fn: async (test) => {
    const url = (await sharedNode()).nodes[0]!.url;
    const client = connect(url);
    const database = client.database("shop");
    await database.batch([
      "CREATE TABLE tag (name TEXT UNIQUE ON CONFLICT IGNORE, note TEXT)",
      "INSERT INTO tag VALUES ('red', 'warm'), ('blue', 'cold')",
    ]);
    const page = await (await sharedBrowser()).open(`${url}/console/#/data`);
    const deleteAll = async (count: number) => {
      for (let row = 1; row <= count; row++) await page.click(`Select row ${row}`, GRID);
      await page.click(`Delete ${count} rows`);
      await page.see("undo it in the Timeline");
      await page.click(`Delete ${count} rows`, "dialog");
    };

    await test.step("opening the picker keeps the database, and a bad name gets the rule", async () => {
      await page.see("1 table");
      await client.createDatabase("archive");
      await page.click("Database shop");
      await page.page.waitForSelector(".picker li:nth-child(2)");
      equal(await page.page.evaluate(`document.querySelector("h1").innerText`), "shop");
      await page.click("New database");
      await page.fill("Name", "my store", "dialog");
      await page.click("Create database", "dialog");
      await page.see('Cannot use "my store" as a database name');
      await page.click("Cancel", "dialog");
    });

    await test.step("rows that refer to each other are deleted together", async () => {
      for (const [i, action] of ["CASCADE", "SET NULL", "NO ACTION"].entries()) {
        await database.batch([
          `CREATE TABLE tree${i} (id INTEGER PRIMARY KEY, parent${i} REFERENCES tree${i} ON DELETE ${action})`,
          `INSERT INTO tree${i} VALUES (1, NULL), (2, 1), (3, 2)`,
        ]);
        await visit(page, `data/shop/tree${i}`);
        await page.see(`parent${i}`);
        await deleteAll(3);
        await page.see(`Deleted 3 rows from tree${i}`);
        await page.see("No rows yet");
      }
      await page.miss("Cannot delete");
    });

    await test.step("an ignored insert or update is reported as ignored", async () => {
      await visit(page, "data/shop/tag");
      await page.see("warm");
      await page.click("Add row");
      await page.fill("name", "red", "dialog");
      await page.click("Add row", "dialog");
      await page.see("No row was added: an ON CONFLICT clause");
      await page.click("Cancel", "dialog");
      await page.page.click(`${GRID} ::-p-text(blue)`, { count: 2 });
      await page.fill("name", "red");
      await page.click("Save");
      await page.see("Nothing was saved: an ON CONFLICT clause");
      await page.click("Close", ".cell-box");
    });

    await test.step("a text filter ignores case in every script", async () => {
      await database.batch(["CREATE TABLE fruit (name)", "INSERT INTO fruit VALUES ('Äpfel'), ('Apfel')"]);
      await visit(page, `data/shop/fruit/where/name/contains/${encodeURIComponent("äpf")}`);
      await page.see("Äpfel");
      await page.see("Rows 1 to 1 of 1");
    });

    await test.step("a filter is removed when its column is renamed", async () => {
      await visit(page, "data/shop/tag/sort/note/up/where/note/equals/warm");
      await page.see("Rows 1 to 1 of 1");
      await database.execute("ALTER TABLE tag RENAME note TO remark");
      await page.see("Removed 1 filter");
      await page.see("Rows 1 to 2 of 2");
      equal(await page.page.$(".filter"), null);
      equal(await page.page.evaluate("location.hash"), "#/data/shop/tag");
    });

    await test.step("a confirmed deletion cannot be dismissed, and reports a trigger's veto", async () => {
      await database.execute(
        "CREATE TRIGGER keep BEFORE DELETE ON tag WHEN old.name = 'red' BEGIN SELECT RAISE(IGNORE); END",
      );
      await holdRequest(page, "DELETE");
      await deleteAll(2);
      await untilHeld(page);
      await page.page.keyboard.press("Escape");
      await page.page.keyboard.press("Escape");
      await page.see("Working…");
      equal(await page.page.$("dialog button:enabled"), null);
      await page.page.evaluate("release()");
      await page.see("Deleted 1 row from tag");
      await page.see("Cannot delete 1 row: a trigger of tag prevented it");
    });

    await test.step("a failure is shown even if the user has left the dialog's view", async () => {
      await database.execute("INSERT INTO tag VALUES ('green', '')");
      await page.see("green");
      await holdRequest(page, "DELETE");
      await deleteAll(2);
      await untilHeld(page);
      await visit(page, "data/shop");
      await page.miss("Working…");
      await database.execute("DROP TABLE tag");
      await page.page.evaluate("release()");
      await page.see(/Delete 2 rows failed: .*no such table/);
    });
    deepEqual(page.faults, []);
  },
});
