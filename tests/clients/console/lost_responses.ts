/** Browser tests that a retry after a lost response never writes twice. */
import { deepEqual, equal } from "node:assert/strict";
import { connect } from "../../../net/client/mod.ts";
import { deployment } from "../../support/module_text.ts";
import { hasBrowser } from "../console_browser.ts";
import { sharedBrowser, sharedNode } from "./fixtures.ts";
import { disconnectAt, GRID, visit, write } from "./page_actions.ts";

const SAFE = "You can safely try again here";

Deno.test({
  name: "a retry in the console never repeats a write whose response was lost",
  ignore: !hasBrowser,
  fn: async (test) => {
    const url = (await sharedNode()).nodes[0]!.url;
    const client = connect(url);
    const database = client.database("shop");
    const module = deployment("people", `add: () => ask("INSERT INTO person VALUES ('Called')")`, [], {});
    await database.batch(["CREATE TABLE person (name TEXT)", {
      sql: "CALL modules.deploy(?)",
      params: [module],
    }]);
    const page = await (await sharedBrowser()).open(`${url}/console/#/data/shop/person`);
    const count = async (name: string) =>
      (await database.first("SELECT count(*) AS n FROM person WHERE name = ?", [name]))?.n;
    const reconnectAfter = async (message: string) => {
      await page.page.waitForFunction("isOffline", { polling: 30 });
      await page.see(message);
      await page.page.evaluate("reconnect()");
    };
    const addLost = async (name: string, isDelivered = true) => {
      await page.click("Add row");
      await page.fill("name", name, "dialog");
      await disconnectAt(page, "INSERT", isDelivered);
      await page.click("Add row", "dialog");
      await reconnectAfter(SAFE);
    };

    await test.step("a row is added once, whether the request or the response was lost", async () => {
      for (const [name, isDelivered] of [["Anna", true], ["Bob", false]] as const) {
        await addLost(name, isDelivered);
        await page.click("Add row", "dialog");
        await page.miss("New row in");
        equal(await count(name), 1);
      }
    });

    await test.step("editing the form does not add a second row", async () => {
      await addLost("Karl");
      await page.fill("name", "Carl", "dialog");
      await page.click("Add row", "dialog");
      await page.see("The previous attempt succeeded with its original values");
      await page.click("Cancel", "dialog");
      deepEqual([await count("Karl"), await count("Carl")], [1, 0]);
    });

    await test.step("a retried edit or deletion succeeds, and reports no conflict with itself", async () => {
      await page.see("Karl");
      await page.page.click(`${GRID} ::-p-text(Karl)`, { count: 2 });
      await page.fill("name", "Carl", ".cell-box");
      await disconnectAt(page, "UPDATE");
      await page.click("Save");
      await reconnectAfter(SAFE);
      await page.click("Save");
      await page.page.waitForSelector(".cell-box", { hidden: true });

      await page.click("Select row 1", GRID);
      await page.click("Delete 1 row");
      await disconnectAt(page, "DELETE");
      await page.click("Delete 1 row", "dialog");
      await reconnectAfter(SAFE);
      await page.click("Delete 1 row", "dialog");
      await page.see("Deleted 1 row from person");
      deepEqual([await count("Anna"), await count("Carl")], [0, 1]);
    });

    await test.step("an import is retried only if it did not commit", async () => {
      const directory = await Deno.makeTempDir({ prefix: "walraft-console-" });
      await using _removed = { [Symbol.asyncDispose]: () => Deno.remove(directory, { recursive: true }) };
      await Deno.writeTextFile(`${directory}/more.csv`, "name\nDora\n");
      await page.click("Import…");
      await page.choose(`${directory}/more.csv`, "dialog");
      for (const isDelivered of [false, true]) {
        await disconnectAt(page, "Dora", isDelivered);
        await page.click("Import 1 row", "dialog");
        await reconnectAfter(SAFE);
      }
      await page.click("Import 1 row", "dialog");
      await page.see("The previous attempt succeeded, so it was not repeated");
      await page.click("Close", "dialog");
      equal(await count("Dora"), 1);
    });

    await test.step("a procedure is called once", async () => {
      await visit(page, "code/shop");
      await page.click("Call people.add");
      await disconnectAt(page, "/call/");
      await page.click("Call", "dialog .buttons");
      await reconnectAfter(SAFE);
      await page.click("Call", "dialog .buttons");
      await page.see("Result after");
      await page.click("Close", "dialog");
      equal(await count("Called"), 1);
    });

    await test.step("SQL runs again only if it did not commit, or after the outcome is shown", async () => {
      await visit(page, "sql/shop");
      await write(page, "INSERT INTO person VALUES ('Eve')");
      for (const isDelivered of [false, true]) {
        await disconnectAt(page, "Eve", isDelivered);
        await page.click("Run");
        await reconnectAfter("may have committed");
      }
      await page.click("Run");
      await page.see("Nothing was run, because the previous run did commit the statement INSERT");
      equal(await count("Eve"), 1);
      await page.click("Run");
      await page.see("1 row changed");
      equal(await count("Eve"), 2);

      await write(page, "INSERT INTO person VALUES ('Finn'); INSERT INTO person VALUES ('Gus')");
      await disconnectAt(page, "Gus", false);
      await page.click("Run all");
      await reconnectAfter("may have committed");
      await page.click("Run all");
      await page.see("the previous run committed 1 statement, but not the statement");
      equal(await count("Finn"), 1);
    });

    await test.step("any other form cannot be submitted again", async () => {
      await visit(page, "timeline/shop");
      await page.click("Branch…");
      await disconnectAt(page, "/branches");
      await page.click("Create branch", "dialog");
      await reconnectAfter("Close this form and check");
      equal(await page.page.$("dialog [type=submit]:enabled"), null);
      equal((await client.databases()).filter(({ name }) => name.startsWith("shop-")).length, 1);
    });
    deepEqual(page.faults, []);
  },
});
