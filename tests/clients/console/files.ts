/** Browser tests for the console's imports and exports. */
import { deepEqual, equal } from "node:assert/strict";
import { connect } from "../../../net/client/mod.ts";
import { hasBrowser } from "../console_browser.ts";
import { sharedBrowser, sharedNode } from "./fixtures.ts";
import { openCell, readSaved, visit, write } from "./page_actions.ts";

Deno.test({
  name: "the console imports and exports files as the user chose",
  ignore: !hasBrowser,
  fn: async (test) => {
    const url = (await sharedNode()).nodes[0]!.url;
    const database = connect(url).database("shop");
    await database.batch([
      "CREATE TABLE item (name TEXT, photo BLOB, loud AS (upper(name)))",
      "INSERT INTO item VALUES ('b', x'00ff'), ('a', NULL)",
    ]);
    const directory = await Deno.makeTempDir({ prefix: "walraft-console-" });
    await using cleanup = new AsyncDisposableStack();
    cleanup.defer(() => Deno.remove(directory, { recursive: true }));
    const page = await (await sharedBrowser()).open(`${url}/console/#/data/shop`);
    await page.saveInto(directory);
    const rowsOf = async (sql: string) => (await database.query(sql, [], { rows: "arrays" })).rows;
    const chooseFile = async (name: string, text?: string) => {
      if (text !== undefined) await Deno.writeTextFile(`${directory}/${name}`, text);
      await visit(page, "data/shop");
      await page.click("New table from a file");
      await page.choose(`${directory}/${name}`);
    };
    const finishImport = async (table: string) => {
      await page.click("Import", "dialog");
      await page.see(new RegExp(`Added \\d rows? to ${table}`));
      await page.see("Rows 1 to");
    };

    await test.step("each ambiguity must be resolved before the import", async () => {
      const cases: [text: string, response: string, rows: unknown[][]][] = [
        ["name,version_of\na,1.1\nb,1.10\n", "keep the values as written", [["a", "1.1"], ["b", "1.10"]]],
        ["name;price\na;1.250\n", "the point groups digits", [["a", 1250]]],
        ["name,n\na,1\nb,2,3\nc,4\n", "such rows are skipped", [["a", 1], ["c", 4]]],
        ["name,n\na,1\n# checked\nb,2\n", "lines that start with # are skipped", [["a", 1], ["b", 2]]],
        ["Sales\nTotal,,3\nname,unit,n\na,kg,1\n", "the rows above", [["a", "kg", 1]]],
      ];
      for (const [i, [text, response, rows]] of cases.entries()) {
        await chooseFile(`case${i}.csv`, text);
        await page.see(response);
        equal(await page.page.$("dialog [type=submit]:enabled"), null, text);
        await page.click(response, "dialog");
        await finishImport(`case${i}`);
        deepEqual(await rowsOf(`SELECT * FROM case${i}`), rows);
      }
    });

    await test.step("names and types outlast the response to a question", async () => {
      await chooseFile("visit.csv", "day,code\n01/02/2024,7\n");
      await page.fill("Name of column 2", "room", "dialog");
      await page.fill("Type of room", "text", "dialog");
      await page.click("month, day, year", "dialog");
      await finishImport("visit");
      deepEqual(await rowsOf("SELECT day, room FROM visit"), [["2024-01-02", "7"]]);
    });

    await test.step("names and types outlast a response that changes the header", async () => {
      await chooseFile("years.csv", "name,2023,2024\na,1,2\nb,3,4\n");
      await page.fill("Name of column 2", "before", "dialog");
      await page.fill("Type of before", "text", "dialog");
      await page.click("values", "dialog fieldset");
      await finishImport("years");
      deepEqual(await rowsOf("SELECT before FROM years"), [["2023"], ["1"], ["3"]]);
    });

    await test.step("the header can be switched off", async () => {
      await chooseFile("people.csv", "Anna,Oslo\nBob,Bergen\nCarl,Rome\n");
      await page.see("Import 2 rows");
      await page.click("The first row contains the column names", "dialog");
      await page.see("Import 3 rows");
      await finishImport("people");
      deepEqual((await rowsOf("SELECT * FROM people"))[0], ["Anna", "Oslo"]);
    });

    await test.step("advice about quotes names the command that has the option", async () => {
      await chooseFile("quotes.csv", 'name,size\n"a,1\n');
      await page.see("import it on the command line, with walraft load --quote none");
      await page.click("Cancel", "dialog");
    });

    await test.step("a new table never adds to an existing one", async () => {
      await chooseFile("VISIT.csv", "day,room\n2024-01-02,7\n");
      await page.click("Import 1 row", "dialog");
      await page.see("Table visit already exists");
      await page.click("Cancel", "dialog");
      deepEqual(await rowsOf("SELECT count(*) FROM visit"), [[1]]);
    });

    await test.step("a sorted table is exported in its order, and its blobs can be imported", async () => {
      await visit(page, "data/shop/item/sort/name/up");
      await page.see("loud");
      for (const format of ["4", "0"]) {
        await page.click("Export…");
        await page.fill("Format", format, "dialog");
        await page.click("Export", "dialog");
        await page.miss("Export rows");
      }
      const insert = 'INSERT INTO "item" ("name", "photo") VALUES';
      equal(
        (await readSaved(`${directory}/item.sql`)).replace("X'", "x'"),
        `${insert} ('a',NULL);\n${insert} ('b',x'00ff');\n`,
      );
      await readSaved(`${directory}/item.csv`);
      await chooseFile("item.csv");
      await page.fill("Table name", "copy", "dialog");
      await page.click("store the values as blobs", "dialog");
      await finishImport("copy");
      deepEqual(await rowsOf("SELECT name, hex(photo) FROM copy"), [["a", ""], ["b", "00FF"]]);
    });

    await test.step("a file can replace a NULL blob", async () => {
      await openCell(page, "NULL");
      await page.choose(`${directory}/visit.csv`, ".cell-box");
      await page.miss(/\tNULL/);
      deepEqual(await rowsOf("SELECT typeof(photo) FROM copy"), [["blob"], ["blob"]]);
    });

    await test.step("a temporary table's result is exported as SQL for a chosen table", async () => {
      await page.click("SQL", "nav");
      await write(page, "CREATE TEMP TABLE few AS SELECT 5 AS n; SELECT n FROM few");
      await page.click("Run all");
      await page.click("Export…");
      await page.fill("Format", "4", "dialog");
      await page.fill("Table to insert into", "number", "dialog");
      await page.click("Export", "dialog");
      equal(await readSaved(`${directory}/result.sql`), 'INSERT INTO "number" ("n") VALUES (5);\n');
    });
    deepEqual(page.faults, []);
  },
});
