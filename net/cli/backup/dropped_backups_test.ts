/** `backup --all` into a directory that has the backup of a dropped database. */
import { deepStrictEqual, match, rejects, strictEqual } from "node:assert/strict";
import { emptyDatabasePage } from "../../../core/pages/database_header.ts";
import { failing, returning, stubContext } from "../../../tests/support/stub_client.ts";
import { runBackup } from "./copy_databases.ts";
import { describeSetAside } from "./dropped_backups.ts";

class Scene implements Disposable {
  readonly directory = Deno.makeTempDirSync();
  names = ["blog", "shop"];
  clusterId = "9c47ba4fc1a50005c18f6242a8843179";
  role = "admin";
  corrupt = "";
  readonly context = stubContext({
    databases: () => Promise.resolve(this.names.map((name) => ({ name, paused: name === "blog" }))),
    cluster: () => Promise.resolve({ clusterId: this.clusterId }),
    me: () => Promise.resolve({ role: this.role }),
    fleet: returning(undefined),
    database: (name: string) => ({ backup: () => this.#download(name), query: failing("forbidden") }),
  });

  async *#download(name: string): AsyncGenerator<Uint8Array> {
    if (name === this.corrupt) await failing("data_damaged")();
    yield emptyDatabasePage(512);
  }

  backUp(names: string[], more: Partial<Parameters<typeof runBackup>[0]> = {}): Promise<number> {
    this.names = names;
    const options = { database: undefined, path: this.directory, replace: true, timeoutMs: 1_000 };
    return runBackup({ ...options, level: "linearizable", asOf: undefined, ...more } as never, this.context);
  }

  files(below = ""): string[] {
    return [...Deno.readDirSync(`${this.directory}/${below}`)].map(({ name }) => name).sort();
  }

  [Symbol.dispose](): void {
    Deno.removeSync(this.directory, { recursive: true });
  }
}

Deno.test("a dropped database's files are set aside, and are never overwritten", async () => {
  using scene = new Scene();
  await scene.backUp(["blog", "shop"]);
  const golden = new URL("../../../tests/formats/v18/_walraft.origin", import.meta.url);
  strictEqual(Deno.readTextFileSync(`${scene.directory}/_walraft.origin`), Deno.readTextFileSync(golden));
  Deno.writeTextFileSync(`${scene.directory}/mine.db`, "");
  for (const names of [["shop"], ["blog", "shop"], ["shop"]]) await scene.backUp(names);
  deepStrictEqual(scene.files(), ["_walraft.dropped", "_walraft.origin", "mine.db", "shop.db"]);
  const runs = scene.files("_walraft.dropped").map((run) => scene.files(`_walraft.dropped/${run}`));
  deepStrictEqual(runs, [["blog.db", "blog.db.paused"], ["blog.db", "blog.db.paused"]]);
  match(
    scene.context.output.out,
    /^blog: no longer exists, so its backup was moved to .*dropped.*blog\.db$/m,
  );
  match(scene.context.output.out, /^Note: .*mine\.db is not part of this backup/m);
  match((await describeSetAside(scene.directory)).join("\n"), /^(.*blog\.db is not restored.*\n?){2}$/);
});

Deno.test("only a complete and current listing moves a file, even if another database fails", async () => {
  using scene = new Scene();
  await scene.backUp(["blog", "shop"]);
  await scene.backUp(["shop"], { level: "stale" });
  await scene.backUp(["shop"], { asOf: 5 });
  await rejects(scene.backUp(["shop"], { replace: false }), /already exists/);
  scene.role = "client";
  await scene.backUp(["shop"]);
  strictEqual(scene.files().includes("blog.db"), true);
  [scene.role, scene.corrupt] = ["admin", "mail"];
  await rejects(scene.backUp(["mail", "shop"]), /1 of 2 databases failed/);
  strictEqual(scene.files().includes("blog.db"), false);
});

Deno.test("the files of another cluster stay", async () => {
  using scene = new Scene();
  await scene.backUp(["mail", "shop"]);
  scene.clusterId = "another";
  for (let count = 0; count < 2; count++) await scene.backUp(["shop"]);
  deepStrictEqual(scene.files(), ["_walraft.origin", "mail.db", "shop.db"]);
});
