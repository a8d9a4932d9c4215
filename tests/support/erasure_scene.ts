/** A cluster with marked rows, whose files and archived pages a test can search for the marks. */
import { unpackFile } from "../../core/archive/files/unpack_file.ts";
import { readWholeFile } from "../../core/log/replace_file.ts";
import { runErase } from "../../net/cli/admin/erase.ts";
import { ArchivingCluster } from "./archiving_cluster.ts";
import { capturedContext } from "./captured_context.ts";
import { ClientCluster } from "./client_cluster.ts";
import { NodeCluster } from "./node_cluster.ts";
import { SimDisk } from "./sim_disk.ts";

export const MINUTE_MS = 60_000;
export const PLACES = ["row", "overflow", "word", "response", "former"];
export const mark = (place: string): string => `q${place}xmarked`;
const SCHEMA = `CREATE TABLE t (id INTEGER PRIMARY KEY, name TEXT UNIQUE, note TEXT);
  CREATE VIRTUAL TABLE search USING fts5(note); CREATE TABLE keyless (a)`;

export function marksIn(bytes: Uint8Array): string[] {
  const text = new TextDecoder("latin1").decode(bytes);
  return PLACES.filter((place) => text.includes(mark(place).slice(1)));
}

/** Starts a cluster whose database `shop` has deleted a mark from each of the `PLACES`. */
export async function start(size: number, { hasArchive = true } = {}) {
  const archiving = new ArchivingCluster({}, { retainMs: 10 * MINUTE_MS });
  if (!hasArchive) delete archiving.tuning.archive;
  const cluster = archiving.cluster = await NodeCluster.start(size, archiving.tuning);
  const { store } = archiving;
  const fixture = new ClientCluster(cluster);
  const { client } = fixture;
  const db = client.database("shop");
  const run = async (sql: string, database = "shop") => {
    for (const each of sql.split(";")) await cluster.finish(client.database(database).execute(each));
  };
  const filesOf = (disk: SimDisk, directory: string): string[] =>
    disk.list(directory).map((name) => `${directory}/${name}`);
  const found = (directory: string) =>
    cluster.members.filter(({ disk }) =>
      filesOf(disk, directory).some((path) => marksIn(readWholeFile(disk, path)!).length)
    )
      .map(({ id }) => id);
  await run(`CREATE TABLE old AS SELECT '${mark("former")}'`);
  await cluster.advance(2_000, 50);
  await cluster.finish(client.dropDatabase("shop"));
  await run(`${SCHEMA}; INSERT INTO keyless VALUES (1), (2), (3); DELETE FROM keyless WHERE a = 1;
    INSERT INTO t VALUES (1, '${mark("row")}', hex(zeroblob(9000)) || '${
      mark("overflow")
    }'), (2, 'stays', '');
    INSERT INTO search VALUES ('${mark("word")}'), ('stays')`);
  await cluster.finish(
    db.execute(`INSERT INTO t VALUES (3, 'q' || 'response' || 'xmarked', '') RETURNING *`, [], {
      idempotencyKey: "key",
    }),
  );
  const before = cluster.node(1).changeIndex("shop")!;
  for (const { node } of cluster.members) await cluster.finish(node.checkpoint("shop", "full", 5_000));
  await cluster.advance(2_000, 50);
  await run(`DELETE FROM t WHERE id != 2; DELETE FROM search WHERE rowid = 1`);
  return {
    ...{ cluster, client, db, store, run, before },
    kill: (id: number) => fixture.kill(cluster.member(id)),
    async boot(id: number) {
      await cluster.boot(id);
      fixture.serve(cluster.member(id));
    },
    async restart() {
      // A crashed node's timers still fire, and would expire the Raft log that the next one uses.
      cluster.node(1).member.group.storage.retention.tick = () => {};
      await cluster.restart(1);
      fixture.serve(cluster.member(1));
    },
    restartWithoutArchive() {
      delete archiving.tuning.archive;
      return this.restart();
    },
    inFiles: () => found("db"),
    inLogs: () => found("raft/log"),
    inArchive(): string[] {
      const marks = [...store.objects].filter(([name]) => name.endsWith(".ltx")).flatMap(([, { bytes }]) => {
        const disk = new SimDisk({ seed: 1 });
        disk.openFile("ltx", "write").writeAt(bytes, 0);
        // A file with changes needs pages to apply them to.
        disk.openFile("db", "write").writeAt(new Uint8Array(100 * 4_096), 0);
        unpackFile(disk, "ltx", "db");
        return marksIn(readWholeFile(disk, "db")!);
      });
      return PLACES.filter((place) => marks.includes(place));
    },
    async erase(options = {}) {
      const context = { ...capturedContext(), client };
      const given = {
        database: "shop",
        yes: true,
        status: false,
        timeoutMs: 60_000,
        urls: ["URL"],
        ...options,
      };
      let wake: (() => void) | undefined;
      const running = runErase(given, context, () => new Promise((resolve) => wake = resolve));
      let isOver = false;
      running.catch(() => {}).then(() => isOver = true);
      for (
        await cluster.until(() => isOver || !!wake);
        !isOver;
        await cluster.until(() => isOver || !!wake)
      ) {
        const resolve = wake!;
        wake = undefined;
        await cluster.advance(1_000, 50);
        resolve();
      }
      const code = await running;
      return { code, text: context.output.out };
    },
    /** Runs the `drop` and `erase` commands that a report suggests for copies, and returns them. */
    async follow(report: string): Promise<string[]> {
      const commands = [...report.matchAll(/^ +walraft (drop|erase) (\S+) --yes --url URL$/gm)];
      for (const [, verb, database] of commands) {
        if (verb === "drop") await cluster.finish(client.dropDatabase(database!));
        else await this.erase({ database });
      }
      return commands.map(([, verb, database]) => `${verb} ${database}`);
    },
    /** Rolls a database back to its present state, and returns the name of the copy. */
    async rollBack(name: string, options: { keepAs?: string } = {}): Promise<string> {
      const asOf = cluster.leader!.node.changeIndex(name)!;
      return (await cluster.finish(client.database(name).rollback({ asOf, ...options }))).keptAs;
    },
    async expireLog() {
      for (let step = 0; step < 2; step++) await this.passLogStep();
    },
    /** The current segment ends, and the one before it expires. */
    async passLogStep() {
      cluster.network.clock.stepWall(40 * MINUTE_MS);
      await cluster.advance(MINUTE_MS + 2_000, 200);
    },
    troubles: () => cluster.events.filter(({ name }) => /^archive_(lost|flaw)/.test(name)),
    [Symbol.asyncDispose]: () => cluster.close(),
  };
}
