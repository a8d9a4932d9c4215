/** `backup --all` and `restore --all` with directories, in a fleet whose responses the test chooses. */
import { deepStrictEqual, match, rejects, strictEqual } from "node:assert/strict";
import { emptyDatabasePage } from "../../../core/pages/database_header.ts";
import { failing, returning, stubContext } from "../../../tests/support/stub_client.ts";
import { savedOrigin, saveOrigin } from "./backup_origin.ts";
import { runRestore } from "./copy_databases.ts";
import { saveOtherSettings } from "./fleet_backup.ts";
import { omittedWith, omittedWithAll } from "./omitted_settings.ts";

const FILE = emptyDatabasePage(512);

/** Cluster a, and a backup directory with the given files. */
class Scene implements Disposable {
  readonly directory = Deno.makeTempDirSync();
  readonly calls: string[] = [];
  readonly locations: Record<string, object> = {};
  clusters = [{ name: "a", state: "member" }];
  tokens: object[] = [];
  moves: object[] = [];
  /** The database that has tables. */
  existing = "";
  onUpload: (source: ReadableStream) => Promise<unknown> = (source) => Array.fromAsync(source);
  onBackup: () => Promise<unknown> = returning({});
  readonly context = stubContext({
    fleet: () => Promise.resolve({ cluster: "a", clusters: this.clusters }),
    cluster: returning({ clusterId: "own" }),
    locate: (name: string) => Promise.resolve(this.locations[name] ?? { state: "here" }),
    describeDatabase: returning({ bytes: 1 }),
    tokens: () => Promise.resolve(this.tokens),
    quotas: returning([]),
    database: (name: string) => ({
      query: () => Promise.resolve({ rows: [{ count: Number(name === this.existing) }], index: 5 }),
      backup: () => this.#download(),
      restore: async (open: () => ReadableStream, options: { ifUnchangedSince?: number }) => {
        this.calls.push(`${name} since ${options.ifUnchangedSince}`);
        await this.onUpload(open());
        return { pages: 1, index: 6 };
      },
    }),
  }, ({ step }) => {
    if (step === undefined) return failing("not_found")();
    this.calls.push(String(step));
    return Promise.resolve({ moves: this.moves });
  });

  constructor(...files: string[]) {
    for (const file of files) Deno.writeFileSync(`${this.directory}/${file}`, FILE);
  }

  async *#download(): AsyncGenerator<Uint8Array> {
    await this.onBackup();
    yield FILE;
  }

  /** The backup has `shop` at index 100. */
  async restore(): Promise<number> {
    const databases = [{ name: "shop", index: 100 }] as never;
    await saveOrigin(
      this.directory,
      { timeMs: 1, databases, files: ["shop.db"], isCurrent: false },
      this.context,
    );
    const options = {
      database: undefined,
      path: this.directory,
      replace: false,
      keepCopy: false,
      timeoutMs: 1,
    };
    return await runRestore(options, this.context);
  }

  [Symbol.dispose](): void {
    Deno.removeSync(this.directory, { recursive: true });
  }
}

Deno.test("restore --all skips other clusters' databases, and restores its own settings last", async () => {
  using scene = new Scene("blog.db", "shop.db", "_walraft.db", "_walraft.a.sqlite");
  scene.locations.blog = { state: "away", cluster: { name: "b" } };
  scene.locations.shop = { state: "here", arrival: { index: 99 } };
  scene.existing = "_walraft";
  scene.moves = [{ name: "mail", state: "lost" }];
  await rejects(scene.restore(), /lacks databases/);
  deepStrictEqual(scene.calls, ["shop since 5", "_walraft since undefined", "restoring", "unfinished"]);
  match(scene.context.output.out, /_walraft: restored from .*a\.sqlite/);
});

Deno.test("restore --all keeps existing tokens, and rejects a copy that precedes a move", async () => {
  using scene = new Scene("blog.db", "shop.db", "_walraft.db");
  scene.locations.shop = { state: "here", arrival: { index: 101, time: new Date(0) } };
  scene.existing = "_walraft";
  scene.tokens = [{}];
  await rejects(scene.restore(), /2 of 3 databases failed: shop, _walraft/);
  deepStrictEqual(scene.calls, ["blog since 5"]);
  match(scene.context.output.err, /precedes its move[^]*already exists/);
});

Deno.test("a failed upload has an unknown outcome only if the whole file was sent", async () => {
  using scene = new Scene("shop.db");
  scene.onUpload = failing("commit_unknown");
  await rejects(scene.restore(), /shop is unchanged/);
  scene.onUpload = (source) => Array.fromAsync(source).then(failing("commit_unknown"));
  await rejects(scene.restore(), /outcome is unknown/);
});

Deno.test("restore --all stops when it is interrupted, and restores no settings without a database", async () => {
  using scene = new Scene("blog.db", "shop.db", "_walraft.db");
  scene.onUpload = failing("not_leader");
  await rejects(scene.restore(), /3 of 3/);
  scene.context.interrupt();
  await rejects(scene.restore(), { code: "not_leader" });
  deepStrictEqual(scene.calls, ["blog since 5", "shop since 5", "blog since 5"]);
});

Deno.test("a fleet's backup saves the other members' settings, and fails if one is unavailable", async () => {
  using scene = new Scene("_walraft.a.sqlite");
  const { directory, context } = scene;
  scene.clusters.push({ name: "b", state: "member" }, { name: "c", state: "left" });
  const save = (cluster?: string) =>
    saveOtherSettings(directory, [{ name: "_walraft", cluster }] as never, { replace: true }, context);
  strictEqual(await save(), undefined);
  await save("a");
  deepStrictEqual([...Deno.readDirSync(directory)].map(({ name }) => name), ["_walraft.b.sqlite"]);
  for (scene.onBackup of [failing("forbidden"), failing("database_not_found")]) await save("a");
  scene.onBackup = failing("no_leader");
  await rejects(save("a"), { code: "no_leader" });
});

Deno.test("an origin file in an unknown format counts as missing", async () => {
  using scene = new Scene();
  for (const text of ['{"version":2,"clusterId":"a"}', '{"version":1}', "{"]) {
    Deno.writeTextFileSync(`${scene.directory}/_walraft.origin`, text);
    strictEqual(await savedOrigin(scene.directory), undefined);
  }
});

Deno.test("a backup notes the settings that it omits, and does not fail if it cannot read them", async () => {
  const note = (quotas: unknown, name = "shop") =>
    omittedWith(name, stubContext({ quotas, fleet: returning(undefined) }, failing("forbidden")));
  for (const database of ["shop", "*"]) match((await note(returning([{ database }])))!, /omits its quota/);
  strictEqual(await note(returning([{ database: "*" }]), "_walraft"), undefined);
  strictEqual(await note(failing("no_leader")), undefined);
  for (const me of [returning({ role: "admin" }), failing("not_found")]) {
    strictEqual(await omittedWithAll(stubContext({ me })), undefined);
  }
  match(
    (await omittedWithAll(stubContext({ me: returning({ role: "client" }) })))!,
    /requires an admin token/,
  );
});
