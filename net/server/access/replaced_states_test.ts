/** Tests that a stored token reads no state that was replaced before its creation, on any route or node. */
import { deepStrictEqual, match, ok, rejects, strictEqual } from "node:assert/strict";
import { NodeError } from "../../../core/base/errors.ts";
import type { ChangesRequest } from "../../../core/service/changes.ts";
import type { NodeService } from "../../../core/service/node_service.ts";
import type { AsOf } from "../../../core/service/sql.ts";
import { ArchivingCluster } from "../../../tests/support/archiving_cluster.ts";
import { NodeCluster } from "../../../tests/support/node_cluster.ts";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import type { Principal } from "../../common/principal.ts";
import { Access } from "./access.ts";

const timeoutMs = 10_000;
const HISTORY = { retainMs: 3_600_000 };
const READ = { database: "main", format: "json", timeoutMs } as const;
const grants = [{ database: "*", right: "schema" }] as const;

/** Clients of the cluster's last node, which is a follower if there are several. */
class Scene {
  readonly cluster: NodeCluster;
  #count = 0;

  constructor(cluster: NodeCluster) {
    this.cluster = cluster;
  }

  #access(aheadMs = 0): Access {
    const { members, network } = this.cluster;
    const clock = {
      nowMs: () => network.clock.nowMs(),
      wallMs: () => network.clock.wallMs() + aheadMs,
      after: network.clock.after.bind(network.clock),
    };
    const random = new SeededRandom(++this.#count);
    return new Access(members.at(-1)!.node, { clock, random, token: "admin" });
  }

  /** @param aheadMs the error of the clock that stamps the token */
  async issue(role: Principal["role"] = "client", aheadMs = 0): Promise<NodeService> {
    const access = this.#access(aheadMs);
    const { token } = await this.cluster.finish(
      access.tokens.create({ role, grants, note: "", expiresMs: undefined }),
    );
    await this.cluster.advance(20);
    return access.nodeFor(await this.cluster.finish(access.admit(token)));
  }

  signed(): NodeService {
    const createdMs = this.cluster.network.clock.wallMs();
    return this.#access().nodeFor({ id: undefined, role: "client", grants, createdMs });
  }

  /** Replaces the only row, and returns the index of that state. */
  async store(value: string): Promise<number> {
    await this.cluster.execute("CREATE TABLE IF NOT EXISTS t (id INTEGER PRIMARY KEY, v)");
    return (await this.cluster.execute(`REPLACE INTO t VALUES (1, '${value}')`)).index;
  }

  /** Returns the reason of a reset, or else the changes as JSON. */
  async feed(node: NodeService, request: Partial<ChangesRequest>): Promise<string> {
    const { reset, fields } = await this.cluster.finish(
      node.readChanges({ ...READ, changesMax: 9, ...request }),
    );
    return reset ?? new TextDecoder().decode(fields.bytes);
  }

  /** The routes that also reach the archive. */
  copies(node: NodeService, asOf: AsOf): Record<string, () => unknown> {
    const diff = { ...READ, rowsMax: 1 };
    const name = (): string => `copy${this.#count++}`;
    return {
      backup: async () => (await node.backup("main", timeoutMs, undefined, asOf)).chunks.return?.(),
      diffFrom: async () => (await node.diff("main", { ...diff, fromAsOf: asOf })).rest.return?.(),
      diffTo: async () => (await node.diff("main", { ...diff, asOf })).rest.return?.(),
      branch: () => node.branch("main", { name: name(), asOf, timeoutMs }),
      restore: () => node.restoreAsOf(name(), { from: "main", asOf, replace: false, timeoutMs }),
    };
  }

  routes(node: NodeService, index: number): Record<string, () => unknown> {
    const query = { ...READ, sql: "SELECT * FROM t", parameters: [], rowShape: "arrays" } as const;
    return {
      ...this.copies(node, { index }),
      query: () => node.query({ ...query, level: "as_of", asOf: { index } }),
      pages: async () => (await node.openPages("main", index, timeoutMs)).close(),
      feedFrom: () => node.readChanges({ ...READ, changesMax: 9, after: `${index}`, until: index }),
      feedUntil: () => node.readChanges({ ...READ, changesMax: 9, after: "0", until: index }),
    };
  }

  async expect(isAllowed: boolean, attempts: Record<string, () => unknown>): Promise<void> {
    for (const [route, attempt] of Object.entries(attempts)) {
      const succeeds = await this.cluster.finish(attempt()).then(() => true, (error) => {
        if (!(error instanceof NodeError) || error.code !== "forbidden") throw error;
        match(error.message, /use an admin token/);
        return false;
      });
      strictEqual(succeeds, isAllowed, route);
    }
  }
}

Deno.test("only older, admin and signed tokens read a state that was replaced", async () => {
  const scene = new Scene(await NodeCluster.start(2, HISTORY));
  const real = await scene.store("real");
  const older = await scene.issue();
  const masked = await scene.store("masked");
  const newer = await scene.issue();
  const later = await scene.store("later");
  for (const node of [older, await scene.issue("admin"), scene.signed()]) {
    await scene.expect(true, scene.routes(node, real));
  }
  const rollback = () => newer.rollback("main", { target: { index: real }, keepAs: "kept", timeoutMs });
  await scene.expect(false, { ...scene.routes(newer, real), rollback });
  await scene.expect(true, scene.routes(newer, masked));
  strictEqual(await scene.feed(newer, { after: `${real}` }), "expired");
  const entries = await scene.cluster.finish(newer.changes("main", undefined, undefined, { countMax: 9 }));
  deepStrictEqual(entries.map(({ index }) => index), [later]);

  // A rollback replaces a state too.
  await scene.cluster.finish(older.rollback("main", { target: { index: real }, keepAs: "kept", timeoutMs }));
  await scene.expect(false, scene.copies(await scene.issue(), { index: later }));
  await scene.cluster.close();
});

Deno.test("a token from a fast clock reads the current state, and the changes after its creation", async () => {
  const scene = new Scene(await NodeCluster.start(1, HISTORY));
  const current = await scene.store("current");
  const node = await scene.issue("client", 3_600_000);
  await scene.expect(true, scene.routes(node, current));
  await scene.store("later");
  match(await scene.feed(node, { after: `${current}` }), /later/);
  await scene.cluster.close();
});

Deno.test("a new token continues an existing consumer, but cannot move a consumer to a hidden state", async () => {
  const scene = new Scene(await NodeCluster.start(2, HISTORY));
  const first = await scene.store("first");
  const real = await scene.store("real");
  const older = await scene.issue();
  await scene.cluster.finish(older.acknowledge("main", "search", real, timeoutMs));
  const second = await scene.store("second");
  match(await scene.feed(older, { consumer: "search" }), /second/);
  await scene.store("masked");
  const newer = await scene.issue();

  match(await scene.feed(newer, { consumer: "search" }), /second/);
  match(await scene.feed(newer, { consumer: "search", after: `${second}` }), /masked/);
  await scene.cluster.finish(newer.acknowledge("main", "empty", 0, timeoutMs));
  const read = (request: Partial<ChangesRequest>) => () =>
    newer.readChanges({ ...READ, changesMax: 9, ...request });
  await scene.expect(false, {
    acknowledged: read({ consumer: "search", after: `${first}`, until: real }),
    fromEmpty: read({ consumer: "empty", after: "0", until: real }),
    create: () => newer.acknowledge("main", "new", real, timeoutMs),
    move: () => newer.acknowledge("main", "empty", real, timeoutMs),
  });
  for (const consumer of ["new", "empty", "new", "empty"]) {
    strictEqual(await scene.feed(newer, { consumer, after: `${real}` }), "replaced");
  }
  await scene.cluster.close();
});

Deno.test("a new token's embedded replica starts after the replaced states", async () => {
  const scene = new Scene(await NodeCluster.start(1, HISTORY));
  const { cluster } = scene;
  await scene.store("first");
  const older = await scene.issue();
  const generation = await cluster.finish(older.startReplica("main", timeoutMs));
  await scene.store("real");
  await scene.store("masked");
  const newer = await scene.issue();
  await scene.expect(false, { export: () => newer.exportReplica("main", generation, timeoutMs) });
  const frames = { database: "main", generation, first: 1, count: 9, timeoutMs };
  ok((await cluster.finish(older.readFrames(frames))).frames.length > 0);
  await rejects(cluster.finish(newer.readFrames(frames)), { code: "view_expired", message: /admin token/ });

  const own = await cluster.finish(newer.startReplica("main", timeoutMs));
  const { chunks } = await cluster.finish(newer.exportReplica("main", own, timeoutMs));
  ok(Buffer.concat(await cluster.finish(Array.fromAsync(chunks))).includes("masked"));
  await cluster.close();
});

Deno.test("the archive gives a new token only the current state and later ones", async () => {
  await using bench = await ArchivingCluster.start(1, {}, { retainMs: 0, checkpointBytes: 1 });
  const scene = new Scene(bench.cluster);
  const archived = async (value: string): Promise<AsOf> => {
    await scene.store(value);
    await bench.settle();
    return { wallMs: bench.wallMs };
  };
  const real = await archived("real");
  const masked = await archived("masked");
  const node = await scene.issue();
  await scene.expect(true, scene.copies(node, masked));
  const later = await archived("later");
  await archived("last");
  await bench.until(() => bench.leader.member.group.reads.find("main").feed.nextChange(0) === undefined);
  await scene.expect(false, scene.copies(node, real));
  await scene.expect(true, scene.copies(node, later));
  await scene.expect(true, scene.copies(await scene.issue("admin"), real));
});
