/** Browser tests for the console's Data view. */
import { deepEqual, equal, match } from "node:assert/strict";
import { connect } from "../../../net/client/mod.ts";
import { type ConsolePage, hasBrowser } from "../console_browser.ts";
import { sharedBrowser, sharedNode } from "./fixtures.ts";
import { GRID, openCell, readSaved } from "./page_actions.ts";

/** Returns the displayed values of one grid column. */
async function rowsOf(page: ConsolePage, column: number): Promise<string[]> {
  return await page.page.$$eval(
    `${GRID} tbody tr`,
    (rows, column) =>
      rows.map((row) =>
        (row as unknown as { cells: { innerText: string }[] }).cells[column]?.innerText ?? ""
      ),
    column,
  );
}

async function showAllTables(page: ConsolePage): Promise<void> {
  await page.click("‹ All tables");
  await page.see("New table from a file");
}

Deno.test({
  name: "the console displays and edits table rows",
  ignore: !hasBrowser,
  fn: async (test) => {
    const cluster = await sharedNode();
    const url = cluster.nodes[0]!.url;
    const database = connect(url).database("shop");
    await database.batch([
      "CREATE TABLE person (id INTEGER PRIMARY KEY, name TEXT NOT NULL UNIQUE, age INTEGER)",
      `WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 250)
        INSERT INTO person SELECT i, format('person %03d', i), i % 90 FROM n`,
      `CREATE TABLE "or""der; 'x" ("group" TEXT)`,
      `INSERT INTO "or""der; 'x" VALUES ('<b>it''s</b>')`,
    ]);
    const browser = await sharedBrowser();
    const page = await browser.open(`${url}/console/#/data/shop`);
    const ageOf = async (id: number) =>
      (await database.first("SELECT age FROM person WHERE id = ?", [id]))?.age;

    await test.step("rows can be paged, sorted and filtered, and the URL tracks the sort and filters", async () => {
      await page.click("person");
      await page.see("Rows 1 to 100 of 250");
      await page.click("Last page");
      await page.see("Rows 151 to 250 of 250");
      await page.click("Previous page");
      await page.see("Rows 51 to 150 of 250");
      await page.click("name", GRID);
      await page.click("name", GRID);
      await page.see("person 250");
      equal((await rowsOf(page, 2))[0], "person 250");
      await page.fill("Value", "12");
      await page.click("Filter");
      await page.see("Rows 1 to 13 of 13");
      match(page.page.url(), /#\/data\/shop\/person\/sort\/name\/down\/where\/name\/contains\/12$/);
      await page.page.goBack();
      await page.see("Rows 1 to 100 of 250");
      await page.page.goForward();
      await page.see("Rows 1 to 13 of 13");
    });

    await test.step("a value can be edited in place with the keyboard", async () => {
      await openCell(page, "person 125");
      await page.fill("name", "Ada");
      await page.page.keyboard.press("Enter");
      await page.miss(/Save|Saving/);
      // The row no longer matches the filter.
      await page.see("Rows 1 to 12 of 12");
      equal((await database.first("SELECT name FROM person WHERE id = 125"))?.name, "Ada");
    });

    await test.step("NULL and the empty string are distinct", async () => {
      await database.execute("CREATE TABLE note (id INTEGER PRIMARY KEY, text TEXT)");
      await database.execute("INSERT INTO note VALUES (1, NULL)");
      const other = await browser.open(`${url}/console/#/data/shop/note`);
      await openCell(other, "NULL");
      await other.click("Set to empty text");
      await other.miss(/1\tNULL/);
      deepEqual(await database.first("SELECT text FROM note"), { text: "" });
      await other.page.keyboard.press("ArrowRight");
      await other.page.keyboard.press("Enter");
      await other.click("Set to NULL");
      await other.see(/1\tNULL/);
      deepEqual(await database.first("SELECT text FROM note"), { text: null });
    });

    await test.step("input that does not fit its column is stored only after confirmation", async () => {
      await database.batch([
        "CREATE TABLE typed (n INTEGER, r REAL, due DATE, latin TEXT, lines TEXT)",
        "INSERT INTO typed VALUES (41, 1.5, NULL, CAST(x'4df86c6c6572' AS TEXT), 'one' || char(13, 98, 13, 10, 99, 10))",
      ]);
      const stored = (sql: string) =>
        database.first(`SELECT ${sql} AS v FROM typed ORDER BY rowid DESC`).then((row) => row?.v);
      const other = await browser.open(`${url}/console/#/data/shop/typed`);
      const edit = async (shown: string, column: string, text: string) => {
        await openCell(other, shown);
        await other.fill(column, text);
        await other.page.keyboard.press("Enter");
      };
      await edit("41", "n", "");
      await other.miss("Copy");
      equal(await stored("n"), null);

      await edit("1.5", "r", "2,75");
      await other.see("“2,75” is not a number");
      await other.page.keyboard.press("Enter");
      equal(await stored("r"), 1.5);
      await database.transaction(async (blocker) => {
        await blocker.execute("UPDATE typed SET n = n WHERE true");
        await other.click("Save anyway");
        await other.see("Saving…");
      });
      await other.miss("Copy");
      equal(await stored("r"), "2,75");

      await openCell(other, "one");
      await other.see("Copy");
      await other.page.waitForSelector(".cell-box textarea:focus");
      await other.page.keyboard.press("ArrowRight");
      await other.page.keyboard.type("d\n");
      await other.miss("Copy");
      deepEqual([await stored("lines"), await stored("hex(latin)")], ["one\rb\r\nc\nd", "4DF86C6C6572"]);

      await other.click("Select row 1", GRID);
      await other.click("Delete 1 row");
      await other.click("Delete 1 row", "dialog");
      await other.see("No rows yet");

      await other.click("Add row");
      await other.fill("n", "7", "dialog");
      await other.fill("n", "", "dialog");
      await other.fill("due", "31.02.2026", "dialog");
      await other.click("Add row", "dialog");
      await other.see("“31.02.2026” is not a valid date");
      equal(await stored("due"), undefined);
      await other.click("Add anyway", "dialog");
      await other.see("Added a row");
      deepEqual([await stored("n"), await stored("due")], [null, "31.02.2026"]);
      deepEqual(other.faults, []);
    });

    await test.step("a constraint violation is shown next to the field", async () => {
      await openCell(page, "person 124");
      await page.fill("name", "Ada");
      await page.click("Save");
      await page.see(/UNIQUE/);
      await page.page.keyboard.press("Escape");
      await page.miss(/Save|Saving/);
    });

    await test.step("a concurrent change is not silently overwritten", async () => {
      await page.click("person 122", `${GRID} tbody`);
      await page.page.keyboard.press("ArrowRight");
      await page.page.keyboard.press("Enter");
      await page.fill("age", "5");
      await database.execute("UPDATE person SET age = 77 WHERE id = 122");
      await page.click("Save");
      await page.see("age is 77");
      equal(await ageOf(122), 77);
      await page.click("Save");
      await page.miss(/Save|Saving/);
      equal(await ageOf(122), 5);
    });

    await test.step("rows are added and deleted", async () => {
      await page.click("Add row");
      await page.fill("age", "3", "dialog");
      await page.click("Add row", "dialog");
      await page.see(/NOT NULL/);
      await page.fill("name", "12 new", "dialog");
      await page.click("Add row", "dialog");
      await page.see("Rows 1 to 13 of 13");
      await page.see("12 new");
      await page.click("Select row 1", GRID);
      await page.click("Delete 1 row");
      await page.click("Delete 1 row", "dialog");
      await page.see("Rows 1 to 12 of 12");
    });

    await test.step("filtered rows can be exported", async () => {
      const directory = await Deno.makeTempDir({ prefix: "walraft-console-" });
      try {
        const session = await page.page.createCDPSession();
        const browserContextId = page.page.browserContext().id as string;
        const behavior = { behavior: "allow", downloadPath: directory, browserContextId } as const;
        await session.send("Browser.setDownloadBehavior", behavior);
        await page.click("Export…");
        await page.click("Export", "dialog");
        await page.see("Saved 12 rows as person.csv");
        match(await readSaved(`${directory}/person.csv`), /^id,name,age\n129,person 129,39\n/);
      } finally {
        await Deno.remove(directory, { recursive: true });
      }
    });

    await test.step("a file can be imported, and a foreign key links to the referenced row", async () => {
      const file = await Deno.makeTempFile({ suffix: " visits 2024.csv" });
      try {
        await Deno.writeTextFile(file, "day;person\n31.12.2024;122\n01.01.2025;121\n");
        await showAllTables(page);
        await page.click("New table from a file");
        const field = await page.page.waitForSelector("input[type=file]");
        await (field as unknown as { uploadFile(path: string): Promise<void> }).uploadFile(file);
        await page.fill("Table name", "visit", "dialog");
        await page.click("Import 2 rows");
        await page.see("Added 2 rows to visit");
        await page.see("2024-12-31");
      } finally {
        await Deno.remove(file);
      }
      await database.batch([
        "CREATE TABLE stay (id INTEGER PRIMARY KEY, person INTEGER REFERENCES person)",
        "INSERT INTO stay SELECT rowid, person FROM visit",
      ]);
      await showAllTables(page);
      await page.click("stay");
      await openCell(page, "122");
      await page.click("Show referenced row in person");
      await page.see("person 122");
      await page.see("Rows 1 to 1 of 1");
    });

    await test.step("a file that is not UTF-8 is imported once its encoding is chosen", async () => {
      const file = await Deno.makeTempFile({ suffix: ".csv" });
      try {
        const bytes = Array.from("name;count\nPlze\xf2;1\n", (letter) => letter.charCodeAt(0));
        await Deno.writeFile(file, new Uint8Array(bytes));
        await showAllTables(page);
        await page.click("New table from a file");
        await page.choose(file);
        await page.see("it is not UTF-8 text (line 2); save it as UTF-8, or choose its encoding");
        await page.fill("Table name", "town", "dialog");
        await page.fill("Encoding", "windows-1250", "dialog");
        await page.see("Plzeň");
        await page.click("Import 1 row");
        await page.see("Added 1 row to town");
        await page.see("Plzeň");
      } finally {
        await Deno.remove(file);
      }
    });

    await test.step("markup and quotes in names and values are shown literally", async () => {
      await showAllTables(page);
      await page.click(`or"der; 'x`);
      await page.see("<b>it's</b>");
      await page.click("Schema");
      await page.see(`CREATE TABLE "or""der; 'x"`);
    });
    deepEqual(page.faults, []);
  },
});
