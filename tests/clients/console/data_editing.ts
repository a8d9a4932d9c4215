/** Browser tests for the typed editors, row counts and live updates of the console's Data view. */
import { deepEqual, equal } from "node:assert/strict";
import { connect } from "../../../net/client/mod.ts";
import { hasBrowser } from "../console_browser.ts";
import { sharedBrowser, sharedNode } from "./fixtures.ts";

const GRID = "[role=grid]";
const series = (count: number) =>
  `WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ${count})`;

Deno.test({
  name: "the console counts rows, edits typed values and updates tables live",
  ignore: !hasBrowser,
  fn: async (test) => {
    const cluster = await sharedNode();
    const url = cluster.nodes[0]!.url;
    const database = connect(url).database("shop");
    await database.batch([
      "CREATE TABLE person (id INTEGER PRIMARY KEY, name TEXT)",
      `${series(20_000)} INSERT INTO person SELECT i, 'person ' || i FROM n`,
      `CREATE TABLE task (id INTEGER PRIMARY KEY, done BOOLEAN, status TEXT CHECK (status IN ('todo', 'doing')),
        due TEXT, extra JSON, owner INTEGER REFERENCES person)`,
      `INSERT INTO task VALUES (1, 'false', 'todo', '2026-01-02T03:04:05.678Z', '{"n":9007199254740993}', 777)`,
      "CREATE TABLE item (id INTEGER PRIMARY KEY, name TEXT)",
      `${series(90)} INSERT INTO item SELECT 10 * i, format('item %02d', i) FROM n`,
    ]);
    const browser = await sharedBrowser();
    const page = await browser.open(`${url}/console/#/data/shop`, { height: 700 });
    const open = async (shown: string) => {
      await page.click(shown, `${GRID} tbody`);
      await page.page.keyboard.press("Enter");
      await page.see("Copy");
    };
    const edit = async (shown: string, change: () => Promise<void>) => {
      await open(shown);
      await change();
      await page.click("Save");
      await page.miss("Copy");
    };

    await test.step("the overview counts small tables and estimates large ones", async () => {
      await page.see(/item\s+90 rows\s+person\s+about 20,000 rows\s+task\s+1 row\b/);
    });

    await test.step("typed editors keep each value's format", async () => {
      await page.click("task");
      await edit("false", () => page.click("Toggle done"));
      await edit("todo", () => page.fill("Choose status", "doing"));
      await edit("2026", () => page.fill("Pick due", "2027-03-04T05:06"));
      await edit("{", async () => {
        await page.fill("extra", '{"n":9007199254740993,"m":1.50}', ".cell-box");
        await page.click("Indent");
      });
      await edit("777", async () => {
        await page.see("777 – person 777");
        await page.fill("Search person", "son 19999");
        await page.see("19999 – person 19999");
        await page.fill("Choose owner", "19999");
      });
      await page.click("Add row");
      await page.fill("Choose status", "todo", "dialog");
      await page.fill("Pick due", "2028-01-01T00:00", "dialog");
      await page.click("Add row", "dialog");
      await page.see("Rows 1 to 2 of 2");
      deepEqual((await database.query("SELECT * FROM task", [], { rows: "arrays" })).rows, [
        [1, "true", "doing", "2027-03-04T05:06:00.678Z", '{"n":9007199254740993,"m":1.50}', 19_999],
        [2, null, "todo", "2028-01-01T00:00:00.000Z", null, null],
      ]);
    });

    await test.step("the selection, the active cell and the scroll position follow rows that move", async () => {
      await page.click("item", "nav");
      await page.see("Rows 1 to 90 of 90");
      await page.page.evaluate(`document.querySelector("${GRID}").scrollTop = 900`);
      await page.click("Select row 41", GRID);
      await page.click("item 42", `${GRID} tbody`);
      const state = () =>
        page.page.evaluate(`[...document.querySelectorAll("td.active, [aria-selected=true]")]
          .map((each) => [each.innerText.trim(), each.getBoundingClientRect().top])`) as Promise<unknown[]>;
      const before = await state();
      equal(before.length, 2);
      await database.execute("INSERT INTO item VALUES (1, 'first'), (2, 'second'), (3, 'third')");
      await page.see("Rows 1 to 93 of 93");
      deepEqual(await state(), before);
      await page.click("Delete 1 row");
      await page.click("Delete 1 row", "dialog");
      await page.see("Rows 1 to 92 of 92");
      equal(await database.first("SELECT 1 FROM item WHERE name = 'item 41'"), undefined);
    });

    await test.step("an edit in progress is saved to its row although other rows changed", async () => {
      await edit("item 44", async () => {
        await page.fill("name", "edited", ".cell-box");
        await database.batch([
          "DELETE FROM item WHERE id < 10",
          "UPDATE item SET name = 'other' WHERE id = 450",
        ]);
        await page.see("of 89");
        await page.see("Updates paused");
      });
      await page.see(/440\s+edited\s+450\s+other/);
      deepEqual((await database.query("SELECT id FROM item WHERE name = 'edited'")).rows, [{ id: 440 }]);
    });

    await test.step("opening another cell does not discard unsaved input", async () => {
      await edit("item 46", async () => {
        await page.fill("name", "unsaved", ".cell-box");
        await page.page.click(`${GRID} td.active + td.rest`);
        await page.page.keyboard.press("ArrowUp");
        await page.page.keyboard.press("Enter");
      });
      deepEqual((await database.query("SELECT id FROM item WHERE name = 'unsaved'")).rows, [{ id: 460 }]);
    });

    await test.step("a late response to a save does not hide what a trigger changed", async () => {
      await database.execute(`CREATE TRIGGER shout AFTER UPDATE ON item BEGIN
        UPDATE item SET name = upper(name) WHERE id = new.id; INSERT INTO item VALUES (5000, 'last'); END`);
      await page.page.evaluate(`{
        const send = fetch;
        const released = new Promise((resolve) => globalThis.release = resolve);
        fetch = (url, init) => send(url, init).finally(() => String(url).endsWith("/execute") && released);
      }`);
      await open("item 47");
      await page.fill("name", "quiet", ".cell-box");
      await page.click("Save");
      await page.see("of 90");
      await page.page.evaluate("release()");
      await page.see(/470\s+QUIET/);
    });

    await test.step("new tables and columns appear", async () => {
      await database.batch(["ALTER TABLE item ADD color DEFAULT 'teal'", "CREATE TABLE newcomer (a)"]);
      await page.see("newcomer");
      await page.see(/edited\s+teal/);
    });

    await test.step("the SQL view lists the tables", async () => {
      await page.click("SQL");
      await page.click("Tables");
      await page.click("newcomer");
      await page.see('SELECT * FROM "newcomer";');
    });
    deepEqual(page.faults, []);
  },
});
