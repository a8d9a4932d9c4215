/** Browser tests for the console's Timeline view. */
import { deepEqual, doesNotMatch, equal } from "node:assert/strict";
import { connect, type Database, type Grant } from "../../../net/client/mod.ts";
import { toLocalInput } from "../../../net/console/frame/point_in_time.ts";
import { eventually, ProcessCluster } from "../../cluster/process_cluster.ts";
import { deployment } from "../../support/module_text.ts";
import { type ConsolePage, hasBrowser } from "../console_browser.ts";
import { sharedBrowser, TOKEN } from "./fixtures.ts";
import { visit } from "./page_actions.ts";

/** Waits before writing, because the history merges changes that are close together. */
async function change(database: Database, sql: string): Promise<void> {
  await new Promise((resolve) => setTimeout(resolve, 2_100));
  await database.execute(sql);
}

Deno.test({
  name: "the timeline shows changes, creates branches and rolls back",
  ignore: !hasBrowser,
  fn: async (test) => {
    const archive = await Deno.makeTempDir({ prefix: "walraft-console-" });
    await using _removed = { [Symbol.asyncDispose]: () => Deno.remove(archive, { recursive: true }) };
    const past = ["--retain", "1h", "--archive", archive, "--archive-every", "1s"];
    await using cluster = await ProcessCluster.start(1, ["--exit-with-parent", "--token", TOKEN, ...past]);
    const browser = await sharedBrowser();
    const { url } = cluster.nodes[0]!;
    const client = connect(url, { token: TOKEN });
    const shop = client.database("shop");
    const count = async (name = "shop") =>
      (await client.database(name).first(`SELECT count(*) n FROM "<b>item</b>"`))?.n;
    const open = async (token: string, name = "shop"): Promise<ConsolePage> => {
      const page = await browser.open(`${url}/console/#/timeline/${name}`);
      await page.fill("Token", token);
      await page.click("Sign in");
      return page;
    };
    const issue = async (...grants: Grant[]) => (await client.createToken({ role: "client", grants })).token;
    // A token reads only the history since its creation.
    const readerToken = await issue({ database: "shop", right: "read" });
    const ownerToken = await issue({ database: "shop", right: "schema" });
    await shop.batch([
      `CREATE TABLE "<b>item</b>" (id INTEGER PRIMARY KEY, "<u>name</u>", price)`,
      `WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 30)
       INSERT INTO "<b>item</b>" SELECT i, '<img src=x> ' || i, 1 FROM n`,
    ]);
    await change(shop, `UPDATE "<b>item</b>" SET price = 1.0 WHERE id = 7`);
    await change(shop, `DELETE FROM "<b>item</b>" WHERE id > 2`);
    const endMs = Date.now() + 1_000;
    const page = await open(TOKEN);
    /**
     * The URL of one database state. The URL must still identify that state after the list has merged some
     * changes.
     */
    let beforeDelete = "";

    await test.step("each change shows its rows, with markup escaped", async () => {
      await page.see("Browse rows");
      // Search with a fixed end time, because the live list merges these changes as they get older.
      await eventually("the end time has passed", () => Promise.resolve(Date.now() > endMs));
      await page.fill("Changes before", toLocalInput(new Date(endMs)));
      await page.click("Search");
      await page.see("Show the newest changes");
      await page.see(/rows of <b>item<\/b>\s+28 removed/);
      await page.see("8 more rows");
      await page.click("Show more");
      await page.see("<img src=x> 30");
      equal((await page.page.$$("main :is(img, b, u)")).length, 0);
      doesNotMatch(await page.text(), /undo later changes/);
      await page.click("Go to the previous state");
      await page.see(/1 changed[^]*<img src=x> 7\s+1\s+1\.0/);
      beforeDelete = new URL(page.page.url()).hash;
      await page.click("Later changes");
      await page.see("28 removed");
      await page.page.click(".change-list section .stop");
      await page.see("No differences");
    });

    await test.step("actions that the token cannot perform are hidden", async () => {
      const reader = await open(readerToken);
      await reader.see("Browse rows");
      await reader.page.evaluate(`location.hash = "${beforeDelete}"`);
      await reader.click("Later changes");
      await reader.see("28 removed");
      doesNotMatch(await reader.text(), /Branch…|undo later changes|Undo this|Restore…/);
      await reader.click("Browse rows");
      await reader.click("<b>item</b>");
      await reader.see("<img src=x> 7");
      await reader.see("This view is read-only");
      await (await open(await issue({ database: "blog", right: "read" }))).see(
        "not allowed to view the history of shop",
      );
    });

    await test.step("a branch has the selected state and can be compared", async () => {
      await page.page.evaluate(`location.hash = "${beforeDelete}"`);
      // This button appears last, and moves the others.
      await page.see("Undo this change…");
      await page.click("Branch…");
      await page.fill("Branch name", "try", "dialog");
      await page.click("Create branch", "dialog");
      await page.see("Created try, a branch of shop");
      equal(await count("try"), 30);
      await page.click("Timeline");
      await page.click("Now");
      await page.fill("Other database", "shop");
      await page.click("Compare");
      await page.see("28 added");
    });

    await test.step("a rollback keeps the previous state and can be undone", async () => {
      await page.page.evaluate(`location.hash = "${beforeDelete}"`);
      await page.see("Undo this change…");
      await page.click("Keep this, undo later changes…");
      await page.fill("Keep the current state as", "mistake", "dialog");
      await page.click("Roll back", "dialog .buttons");
      await page.see("The previous state was saved as database mistake");
      deepEqual([await count(), await count("mistake")], [30, 2]);
      await page.click("Undo the rollback…");
      await page.click("Leave the database paused", "dialog");
      await page.click("Roll back", "dialog .buttons");
      await page.see("saved as database shop-undone-");
      equal(await count(), 2);
      await page.see("shop is paused");

      // Without the option, a paused database stays paused.
      await page.miss("Rolled back shop");
      await page.click("Undo the rollback…");
      await page.fill("Keep the current state as", "again", "dialog");
      await page.click("Roll back", "dialog .buttons");
      await page.see(/Rolled back shop[^]*shop is paused.* run walraft resume shop/);
      await shop.rollback({ to: "again" });
      equal(await shop.resume(), true);
    });

    await test.step("a token that cannot create databases restores in place after confirmation", async () => {
      const owner = await open(ownerToken);
      await owner.see("Changes before");
      await owner.page.evaluate(`location.hash = "${beforeDelete}"`);
      await owner.click("Keep this, undo later changes…");
      doesNotMatch(await owner.text(), /Branch…/);
      await owner.fill("Type shop", "shop", "dialog");
      await owner.click("Restore database", "dialog");
      await owner.see("Restored shop to its state at");
      equal(await count(), 30);
      deepEqual(owner.faults, []);
    });

    await test.step("a dropped database can be restored from the archive", async () => {
      await client.dropDatabase("try");
      const dropped = await open(TOKEN, "try");
      await dropped.see("This database was dropped");
      await dropped.click("Restore…");
      await dropped.click("Restore database", "dialog");
      await dropped.see("Restored try to its state at");
      equal(await count("try"), 30);
    });

    await test.step("the Cluster view shows archive lag and upload failures", async () => {
      await page.click("Cluster");
      await page.see(/Changes\s+all archived/);
      // Put a file where the new database's archive directory would go, so that the directory cannot be
      // created.
      await Deno.writeTextFile(`${archive}/blocked`, "");
      await client.database("blocked").execute("CREATE TABLE t (a)");
      await page.see(/Changes are not being archived: [^]*Changes\s+cannot be archived/);
    });
    deepEqual(page.faults, []);
  },
});

Deno.test({
  name: "the timeline hides idle timer runs, and undoes one change while keeping later ones",
  ignore: !hasBrowser,
  fn: async () => {
    await using cluster = await ProcessCluster.start(1, ["--exit-with-parent", "--retain", "1h"]);
    const browser = await sharedBrowser();
    const { url } = cluster.nodes[0]!;
    const client = connect(url);
    const board = client.database("board");
    const count = async (table: string) => (await board.first(`SELECT count(*) AS n FROM ${table}`))?.n;
    await board.batch([
      "CREATE TABLE task (id)",
      "CREATE TABLE note (id)",
      "INSERT INTO task VALUES (1), (2), (3)",
      {
        sql: "CALL modules.deploy(?)",
        params: [deployment("board", "idle: () => {}", [], { idle: { every_ms: 1_000 } })],
      },
    ]);
    const runs = async () => Number((await board.first("SELECT moment FROM sqlite_walraft_timers"))?.moment);
    const awaitRuns = async () => {
      const start = await runs();
      await eventually("three timer runs", async () => await runs() >= start + 3);
    };
    await awaitRuns();
    await board.execute("DELETE FROM task");
    await awaitRuns();

    const page = await browser.open(`${url}/console/#/timeline/board`);
    await page.see(/rows of task\s+3 removed/);
    await page.see(/task −3\s+\S+\s+oldest known state/);
    doesNotMatch(await page.text(), /No differences|no row changes|KiB/);
    await page.click("Show entries without row changes");
    await page.see("no row changes");

    await board.execute("INSERT INTO note VALUES (1), (2)");
    await page.click("Undo this change…");
    await page.see("This will restore 3 rows of task. All later changes are kept.");
    await page.click("Undo change", "dialog");
    await page.see("Undid the change at index");
    deepEqual([await count("task"), await count("note")], [3, 2]);

    // The list has not been reloaded, so these changes all fall between its newest item and the selected index.
    await board.execute("INSERT INTO note VALUES (3)");
    const { index } = await board.execute("UPDATE note SET id = 0 WHERE id > 1");
    await board.execute("UPDATE note SET id = 9 WHERE rowid = 2");
    const { index: last } = await board.execute("UPDATE task SET id = 7");
    await page.page.evaluate(`location.hash = "#/timeline/board/${new Date().toISOString()}/${last}"`);
    await page.click("Undo this change…");
    await page.see("The timeline groups several changes here");
    doesNotMatch(await page.text(), /This will/);
    await page.page.select("dialog select", String(index));
    await page.see("changed again: id of note (rowid = 2)");
    await page.click("Keep the cells that changed again", "dialog");
    await page.see("This will revert 1 row of note.");
    await page.click("Undo change", "dialog");
    await page.see(
      `Undid the change at index ${index}. These later changes are kept: id of note (rowid = 2)`,
    );
    equal((await board.first("SELECT group_concat(id) AS ids FROM note"))?.ids, "1,9,3");

    /** Makes a change that has its own timeline entry, selects it, and returns its route. */
    const select = async (sql: string): Promise<string> => {
      await change(board, sql);
      const { index } = await client.describeDatabase("board");
      const route = `timeline/board/${new Date().toISOString()}/${index}`;
      await visit(page, route);
      await page.page.reload();
      return route;
    };
    await board.execute("CALL modules.remove(?)", ['{"name":"board"}']);
    const deletion = await select("DELETE FROM task");
    await page.click("Undo this change…");
    await page.click("Undo change", "dialog");
    await page.see("Undid the change at index");
    await visit(page, deletion);
    await page.see(/rows of task\s+3 removed/);
    await page.click("Undo this change…");
    await page.see("the change is already undone");
    await page.click("Cancel", "dialog");

    await select("DROP TABLE task");
    await page.see("A schema change cannot be undone alone");
    doesNotMatch(await page.text(), /Undo this change/);

    // The timeline combines these writes, at the latest when they have aged a little.
    const staff = client.database("staff");
    await staff.batch([
      "CREATE TABLE people (id INTEGER PRIMARY KEY, name)",
      "CREATE TABLE seat (name)",
      "INSERT INTO people (name) VALUES ('a'), ('b'), ('c')",
      "INSERT INTO seat VALUES ('a')",
    ]);
    await staff.batch(["DELETE FROM people", "DELETE FROM seat"]);
    await staff.execute("INSERT INTO people (name) VALUES ('d')");
    await staff.execute("INSERT INTO seat VALUES ('d')");
    await change(staff, "CREATE TABLE later (x)");
    await visit(page, "timeline/staff");
    const single = '.group [title="people -3, seat -1"]';
    await eventually("the deletion in an expanded group", async () => {
      await page.page.reload();
      await page.see("Show grouped changes");
      for (const toggle of await page.page.$$(".group > button")) await toggle.click();
      return await page.page.waitForSelector(single, { timeout: 5_000 }).then(() => true, () => false);
    });
    await page.page.locator(single).click();
    await page.see(/rows of people\s+3 removed/);
    await page.click("Undo this change…");
    await page.see("people (id = 1) is blocked by people (id = 1, name = 'd')");
    await page.click("Leave out the conflicting rows", "dialog");
    await page.see(/restore 2 rows of people and restore 1 row of seat[^]*new rowid.*seat \(rowid = 1\)/);
    await page.click("seat", "dialog");
    await page.click("Leave out the conflicting rows", "dialog");
    await page.see("This will restore 2 rows of people. ");
    await page.click("Undo change", "dialog");
    await page.see("Undid the change at index");
    equal((await staff.first("SELECT group_concat(name) AS names FROM people"))?.names, "d,b,c");
    deepEqual(page.faults, []);
  },
});
