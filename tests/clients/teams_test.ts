/** Follows the manual's recipe for self-service teams with the installed package, in Chromium. */
import { deepEqual, equal, ok, rejects } from "node:assert/strict";
import { connect } from "../../net/client/mod.ts";
import { until } from "../build/new_user.ts";
import { ConsoleBrowser, hasBrowser } from "./console_browser.ts";
import { TutorialReader } from "./tutorial_reader.ts";

/** Returns a reader for the tutorial's project, with the changes that the recipe describes. */
async function readRecipe(): Promise<TutorialReader> {
  const manual = await Deno.readTextFile(new URL("../../docs/multi-tenancy.md", import.meta.url));
  const recipe = /^## Self-service teams$(.*)/ms.exec(manual)![1]!;
  const reader = await TutorialReader.create(recipe);
  const blocks = reader.remaining.splice(0);
  const claims = /Add `(.*?)` to the claims/.exec(recipe)![1]!;
  const connection = blocks.find(({ file }) => file === "db")!;
  const files = blocks.filter((block) => block.language !== "sh" && block !== connection).map((block) => ({
    ...block,
    text: block.text.replace(", sub }", `, sub, ${claims} }`).replace(
      /^const db = .*/m,
      () => connection.text,
    ),
  }));
  const command = (start: string) => blocks.findLast(({ text }) => text.startsWith(start))!;
  const dev = command("walraft dev");
  reader.remaining.push(
    command("npm init"),
    ...files,
    ...["node users.js", "walraft dev", "npx tsc", "npx esbuild"].map(command),
    { ...dev, text: `${dev.text.trim()} --reset` },
    ...["walraft cluster", "export"].map(command),
  );
  return reader;
}

/** Replaces a file atomically, so that a sync in progress cannot read it while it is empty. */
async function save(path: string, text: string): Promise<void> {
  await Deno.writeTextFile(`${path}.saving`, text);
  await Deno.rename(`${path}.saving`, path);
}

Deno.test({
  name: "the recipe for self-service teams works in development and on three nodes",
  ignore: !hasBrowser || Deno.build.os !== "linux",
  fn: async () => {
    await using reader = await readRecipe();
    await reader.install();
    await reader.run("npm init");
    const link = /^ann: (\S+)/m.exec(await reader.run("node users.js"))![1]!;
    const dev = await reader.start("walraft dev", /^ready /m);
    await reader.run("npx tsc");
    await reader.start("npx esbuild", /Local: /);

    await using browser = await ConsoleBrowser.start();
    const useEmptyBoard = async (): Promise<void> => {
      const tab = await browser.open(link, { width: 700, height: 400 });
      await tab.page.waitForSelector("::-p-text(Tasks for ann)");
      equal(await tab.page.$("li"), null);
      await tab.fill("New task", "First");
      await tab.page.keyboard.press("Enter");
      await tab.page.waitForSelector("li");
      await tab.page.goto("about:blank");
    };
    const call = (url: string, database: string, sql: string) =>
      connect(url, { database, token: new URL(link).hash.slice(1) }).first(`CALL ${sql}()`).then((row) =>
        row?.result
      );
    const prints = (text: string) => until(() => dev.output.includes(text), () => dev.output);
    await useEmptyBoard();

    const path = `${reader.project}/board.ts`;
    const module = await Deno.readTextFile(path);
    await save(path, module.replace("...reads({", "$& team: (db) => currentUser(db)?.tenant,"));
    await prints("team-red: deployed board with team");
    await save(`${reader.project}/migrations/002.sql`, "CREATE TABLE tag (name)");
    await prints("team-red: applied 002.sql");
    const query = "-- name: tags\nSELECT nome FROM tag;";
    const queries = await Deno.readTextFile(`${reader.project}/queries.sql`);
    await save(`${reader.project}/queries.sql`, `${query}\n${queries}`);
    await prints("queries.sql:2:8: no such column: nome");
    await save(`${reader.project}/queries.sql`, `${query.replace("nome", "name")}\n${queries}`);
    await until(
      () => Deno.readTextFileSync(`${reader.project}/db.ts`).includes("function tags"),
      () => dev.output,
    );
    const url = /^ready (\S+)/m.exec(dev.output)![1]!;
    deepEqual(await call(url, "team-red", "board.team"), '"red"');
    const { grants } = await connect(url, { token: new URL(link).hash.slice(1) }).me();
    const team = grants.find(({ database }) => database === "team-red");
    deepEqual(team, { database: "team-red", right: "call", modules: ["board"], tenant: "red" });
    await rejects(call(url, "team-bob", "board.list"), { code: "forbidden", status: 403 });
    await prints('its "teams" claim does not name "bob"');
    equal(await dev.interrupt(), 0);
    ok(!/\b(error|warn|warning): (?!Cannot generate the queries)/.test(dev.output), dev.output);

    const reset = await reader.start("walraft dev", /^ready /m);
    await useEmptyBoard();
    await reset.interrupt();

    const cluster = await reader.start("walraft cluster", /^ready /m);
    await reader.run("export");
    await useEmptyBoard();
    const nodes = [...cluster.output.matchAll(/pid \d+ (http\S+) /g)].map((found) => found[1]!);
    const teams = await Promise.all(nodes.map((node) => call(node, "team-ann", "board.team")));
    deepEqual(teams, Array(3).fill('"ann"'));
    equal(await cluster.interrupt(), 0);
  },
});
