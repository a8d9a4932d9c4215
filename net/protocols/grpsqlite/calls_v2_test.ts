import { deepStrictEqual, rejects } from "node:assert/strict";
import { NodeCluster } from "../../../tests/support/node_cluster.ts";
import { openAccess } from "../../../tests/support/open_access.ts";
import { changedPages } from "../../../tests/support/outside_sqlite.ts";
import { CallsV2 } from "./calls_v2.ts";
import { PageWriters } from "./page_writers.ts";

const CALLER = { address: "here", isAdmitted: false };
const NOW = new Uint8Array(0);

/** Simulates a client that has claimed a database for writing. The client makes one call at a time. */
class Program {
  readonly cluster: NodeCluster;
  readonly #calls: CallsV2;
  #file = { session: "", lease: "", database: "main" };

  constructor(cluster: NodeCluster) {
    const node = cluster.node(1);
    const { clock } = cluster.network;
    const access = openAccess(node, clock);
    this.cluster = cluster;
    this.#calls = new CallsV2({ clock, writers: new PageWriters(node, access) }, access);
  }

  static async open(): Promise<Program> {
    const program = new Program(await NodeCluster.start(3));
    const { cluster } = program;
    await cluster.finish(cluster.write(1, "CREATE TABLE t (a)"));
    const tokenRequest = { clientToken: "", database: "main", readonly: false };
    const { session, lease } = await cluster.finish(program.#calls.Open(tokenRequest, CALLER));
    program.#file = { session, lease, database: "main" };
    return program;
  }

  /** Reads the whole file, as SQLite would with an empty cache. */
  async read(): Promise<Uint8Array> {
    const file = this.#file;
    const { size } = await this.#calls.GetFileSize({ file, version: NOW }, CALLER);
    const bytes = new Uint8Array(size);
    for (let offset = 0; offset < size; offset += 4_096) {
      const request = { file, offset, length: 4_096, version: NOW, checksum: 0n };
      bytes.set((await this.#calls.Read(request, CALLER) as { data: Uint8Array }).data, offset);
    }
    return bytes;
  }

  async readAt(offset: number, length: number): Promise<Uint8Array> {
    const request = { file: this.#file, offset, length, version: NOW, checksum: 0n };
    return (await this.#calls.Read(request, CALLER) as { data: Uint8Array }).data;
  }

  async commit(pages: ReturnType<typeof changedPages>): Promise<void> {
    const writes = pages.map(({ pageNumber, bytes }) => ({
      offset: (pageNumber - 1) * 4_096,
      data: bytes,
      checksum: 0n,
    }));
    await this.#calls.Commit({ file: this.#file, writes }, CALLER);
  }

  async assertRows(...rows: string[]): Promise<void> {
    deepStrictEqual(await this.cluster.rows(2, "SELECT a FROM t"), rows.map((row) => [row]));
    deepStrictEqual(await this.cluster.rows(2, "PRAGMA integrity_check"), [["ok"]]);
    this.#calls.clients.close();
    await this.cluster.close();
  }
}

Deno.test("a client that abandons a commit sees its outcome on the next read (promise 5)", async () => {
  const program = await Program.open();
  const { cluster } = program;
  const first = changedPages(await cluster.finish(program.read()), "INSERT INTO t VALUES ('first')");
  cluster.network.partition([1], [2, 3]);
  const committed = program.commit(first);
  await cluster.advance(50);
  // The client times out and starts a new transaction.
  const read = program.read();
  await cluster.advance(50);
  cluster.network.partition([1], [2, 3], false);
  await cluster.finish(committed);
  await cluster.finish(
    program.commit(changedPages(await cluster.finish(read), "INSERT INTO t VALUES ('second')")),
  );
  await program.assertRows("first", "second");
});

Deno.test("an abandoned commit that arrives late is not mixed with the next commit", async () => {
  const program = await Program.open();
  const { cluster } = program;
  const file = await cluster.finish(program.read());
  const [late, next] = [
    changedPages(file, "INSERT INTO t VALUES ('late')"),
    changedPages(file, "CREATE TABLE u (b)"),
  ];
  await cluster.finish(program.commit(late));
  await rejects(cluster.finish(program.commit(next)), /based on an older state/);
  const again = changedPages(await cluster.finish(program.read()), "INSERT INTO t VALUES ('again')");
  await cluster.finish(program.commit(again));
  await program.assertRows("late", "again");
});

Deno.test("a read can prefetch 1 MiB and stops at the end of the file", async () => {
  const program = await Program.open();
  const { cluster } = program;
  const fill =
    "WITH n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 400) INSERT INTO t SELECT zeroblob(4000) FROM n";
  await cluster.finish(program.commit(changedPages(await cluster.finish(program.read()), fill)));
  const file = await cluster.finish(program.read());
  const [offset, length] = [8 * 4_096, 1024 * 1024];
  deepStrictEqual(await cluster.finish(program.readAt(offset, length)), file.slice(offset, offset + length));
  deepStrictEqual(await cluster.finish(program.readAt(file.length - 4_096, length)), file.slice(-4_096));
  deepStrictEqual(await cluster.finish(program.readAt(file.length, 4_096)), new Uint8Array(0));
  await cluster.close();
});
