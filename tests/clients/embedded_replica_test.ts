/** Tests the embedded replicas (`syncUrl`) of the unmodified `@libsql/client` against three nodes with tokens. */
import { deepStrictEqual, ok, rejects, strictEqual } from "node:assert/strict";
import { rmSync } from "node:fs";
import { type Client, type Config, createClient } from "@libsql/client";
import { createClient as createHttpClient } from "@libsql/client/http";
import { eventually, type NodeProcess, ProcessCluster, STABLE_LEADER } from "../cluster/process_cluster.ts";
import { SeededRandom } from "../support/seeded_random.ts";

const ADMIN_TOKEN = "embedded-replica-test-admin-token";
const START_AGAIN = /delete the local file/;
const CREATE = "CREATE TABLE item (id INTEGER PRIMARY KEY, name TEXT, data BLOB)";
const CONTENT =
  "SELECT id, name, length(data), hex(substr(data, 1, 8)), hex(substr(data, -8)) FROM item ORDER BY id";

/** The URL of the database `main`, with the trailing slash that the manual recommends. */
const urlOf = (node: NodeProcess, database = "main"): string => `${node.url}/v1/databases/${database}/`;

async function start(): Promise<ProcessCluster> {
  const cluster = await ProcessCluster.start(3, [
    "--exit-with-parent",
    "--token",
    ADMIN_TOKEN,
    STABLE_LEADER,
  ]);
  await write(cluster, CREATE);
  return cluster;
}

/** Retries until the write succeeds, so the statement must be safe to repeat. */
function write(cluster: ProcessCluster, sql: string): Promise<void> {
  return eventually(sql, async () => (await cluster.running[0]!.execute(sql)).status === 200);
}

async function createToken(node: NodeProcess, right: string, database = "*"): Promise<string> {
  return (await node.request("POST", "/v1/tokens", { grants: [{ database, right }] })).body.token;
}

function open(
  path: string,
  syncUrl: string,
  authToken: string,
  options: Partial<Config> = {},
): Client & Disposable {
  const client = createClient({ url: `file:${path}`, syncUrl, authToken, ...options });
  return Object.assign(client, { [Symbol.dispose]: () => client.close() });
}

async function rows(client: Client, sql: string): Promise<unknown[][]> {
  return (await client.execute(sql)).rows.map((row) => Array.from(row));
}

/** Retries through elections, and returns false if the replica was told to start again. */
async function sync(connect: () => Client & Disposable): Promise<boolean> {
  let isRejected = false;
  await eventually("the replica syncs", async () => {
    try {
      using replica = connect();
      await replica.sync();
    } catch (error) {
      if (!START_AGAIN.test(String(error))) throw error;
      isRejected = true;
    }
    return true;
  });
  return !isRejected;
}

Deno.test("an embedded replica reads its own writes through any node, and survives a failover", async () => {
  await using cluster = await start();
  const path = `${cluster.directory}/replica.db`;
  const token = await createToken(cluster.nodes[0]!, "write", "main");
  let count = 0;
  const insert = async (replica: Client): Promise<void> => {
    await replica.execute("INSERT INTO item (name) VALUES ('single')");
    deepStrictEqual(await rows(replica, "SELECT count(*) FROM item"), [[count += 1]]);
    await replica.batch(
      ["INSERT INTO item (name) VALUES ('a')", "INSERT INTO item (name) VALUES ('b')"],
      "write",
    );
    const transaction = await replica.transaction("write");
    await transaction.execute("INSERT INTO item (name) VALUES ('interactive')");
    await transaction.commit();
    deepStrictEqual(await rows(replica, "SELECT count(*) FROM item"), [[count += 3]]);
  };
  for (const node of cluster.nodes) {
    using replica = open(path, urlOf(node), token);
    await insert(replica);
  }

  const [leader, [follower]] = [await cluster.leader(), await cluster.followers()];
  using replica = open(path, urlOf(follower!), token);
  // After a write that returns rows, the client keeps its stream on the leader open.
  await replica.execute("INSERT INTO item (name) VALUES ('before') RETURNING id");
  await leader.kill();
  deepStrictEqual(await rows(replica, "SELECT count(*) FROM item"), [[count += 1]]);
  await write(cluster, "REPLACE INTO item (id) VALUES (1000)");
  await eventually("the replica syncs", () => replica.sync().then(() => true));
  deepStrictEqual(await rows(replica, "SELECT count(*) FROM item"), [[count += 1]]);
  await insert(replica);

  await rejectsUnsupportedUse(cluster, follower!, token);
});

async function rejectsUnsupportedUse(
  cluster: ProcessCluster,
  node: NodeProcess,
  token: string,
): Promise<void> {
  let files = 0;
  const attempt = async (url: string, token: string, sql = "SELECT 1", offline = false): Promise<void> => {
    using replica = open(`${cluster.directory}/rejected-${files++}.db`, url, token, { offline });
    await replica.sync();
    await replica.execute(sql);
    await replica.sync();
  };
  const insert = "INSERT INTO item (name) VALUES ('rejected')";
  const reader = await createToken(node, "read");
  // The root URL refers to `main`.
  await attempt(node.url, reader, "SELECT * FROM item");
  await rejects(attempt(urlOf(node), reader, insert), /write permission/);
  await rejects(attempt(urlOf(node), await createToken(node, "call")), /read permission/);
  await rejects(attempt(urlOf(node, "other"), token), /read permission/);
  await rejects(attempt(urlOf(node), "wr_invalid"), /nauthorized|token/);
  await rejects(attempt(urlOf(node, "missing"), reader), /There is no database missing/);
  await rejects(attempt(urlOf(node), token, insert, true), /offline writes are not supported/);

  const file = `${cluster.directory}/wide.db`;
  const local = createClient({ url: `file:${file}` });
  await local.executeMultiple(`PRAGMA page_size = 8192; ${CREATE}`);
  local.close();
  strictEqual((await node.request("PUT", "/v1/databases/wide", await Deno.readFile(file))).status, 200);
  await rejects(attempt(urlOf(node, "wide"), reader), /its page size is 8192 bytes/);
}

Deno.test("after writes, VACUUM, kills and rollbacks, a replica equals the server or must start again", async () => {
  await using cluster = await start();
  const random = new SeededRandom(39);
  const pick = <T>(items: readonly T[]): T => items[Math.floor(random.next() * items.length)]!;
  const token = await createToken(cluster.nodes[0]!, "read", "main");
  /** `isReplaced` is set if the database was rolled back after the replica's file was created. */
  const replicas = [0, 1].map((id) => ({ path: `${cluster.directory}/${id}.db`, isReplaced: false }));
  let rejections = 0;
  const check = async (replica: typeof replicas[number]): Promise<void> => {
    const url = urlOf(pick(cluster.running));
    const connect = () => open(replica.path, url, token);
    strictEqual(await sync(connect), !replica.isReplaced);
    if (replica.isReplaced) {
      for (const suffix of ["", "-info", "-wal", "-shm"]) {
        await Deno.remove(replica.path + suffix).catch(() => {});
      }
      replica.isReplaced = false;
      rejections++;
      ok(await sync(connect));
    }
    using local = connect();
    const expected = await rows(createHttpClient({ url, authToken: token }), CONTENT);
    deepStrictEqual(await rows(local, CONTENT), expected);
    deepStrictEqual(await rows(local, "SELECT * FROM pragma_integrity_check"), [["ok"]]);
  };
  const generation = async (): Promise<number> =>
    JSON.parse(await Deno.readTextFile(`${replicas[0]!.path}-info`)).generation;

  for (const replica of replicas) await check(replica);
  const first = await generation();
  const steps = [
    "vacuum",
    "kill",
    "large",
    "vacuum",
    "kill leader",
    "rollback",
    "kill",
    "vacuum",
    "rollback",
  ];
  for (const [at, step] of steps.entries()) {
    for (let i = 0; i < 4; i++) {
      const [id, bytes] = [Math.floor(random.next() * 20), Math.floor(random.next() * 30_000)];
      const upsert = `REPLACE INTO item VALUES (${id}, 'step ${at}', randomblob(${bytes}))`;
      await write(cluster, pick([upsert, upsert, upsert, `DELETE FROM item WHERE id % 5 = ${id % 5}`]));
    }
    if (step === "vacuum") await write(cluster, "VACUUM");
    if (step === "large") {
      // Freed pages are overwritten, so the row is written four times, and the deletion ends the generation.
      for (let i = 0; i < 2; i++) {
        await write(cluster, "REPLACE INTO item VALUES (100, '', randomblob(4500000))");
      }
      await write(cluster, "DELETE FROM item WHERE id = 100");
    }
    if (step === "rollback") {
      const branch = await cluster.nodes[0]!.request("POST", "/v1/databases/main/branches", {
        name: `past${at}`,
      });
      strictEqual(branch.status, 201);
      await write(cluster, `REPLACE INTO item VALUES (200, 'undone', NULL)`);
      await check(replicas[0]!);
      const target = { to: `past${at}`, keep_as: `undone${at}` };
      strictEqual(
        (await cluster.nodes[1]!.request("POST", "/v1/databases/main/rollback", target)).status,
        200,
      );
      for (const replica of replicas) replica.isReplaced = true;
    }
    const killed = step === "kill"
      ? pick(cluster.nodes)
      : step === "kill leader"
      ? await cluster.leader()
      : undefined;
    await killed?.kill();
    await check(replicas[0]!);
    killed?.start();
    await cluster.ready();
    // The second replica falls several steps behind.
    if (at % 4 === 0) await check(replicas[1]!);
    if (step === "large") {
      strictEqual(await generation(), first + 1);
      const wal = await Deno.stat(`${replicas[0]!.path}-wal`).catch(() => ({ size: 0 }));
      ok(wal.size < 4_000_000, `the WAL has ${wal.size} bytes`);
    }
  }
  strictEqual(rejections, 3);
});

Deno.test("a migration through an embedded replica is rejected, and keeps child rows", async () => {
  await using cluster = await start();
  const [follower] = await cluster.followers();
  using replica = open(`${cluster.directory}/replica.db`, urlOf(follower!), ADMIN_TOKEN);
  await replica.executeMultiple(`CREATE TABLE part (item REFERENCES item ON DELETE CASCADE);
    INSERT INTO item (id) VALUES (1); INSERT INTO part VALUES (1)`);
  await rejects(replica.migrate(["DROP TABLE item", CREATE]), /one transaction or batch/);
  deepStrictEqual(await rows(replica, "SELECT item FROM part"), [[1]]);
  await replica.execute("DELETE FROM item");
  deepStrictEqual(await rows(replica, "SELECT item FROM part"), []);
});

Deno.test("the client runs some scripts only locally and ignores encryptionKey, as docs/libsql.md warns", async () => {
  await using cluster = await ProcessCluster.start(1, ["--token", ADMIN_TOKEN]);
  await write(cluster, CREATE);
  const [path, url] = [`${cluster.directory}/replica.db`, urlOf(cluster.nodes[0]!)];
  const lost = "SELECT count(*) FROM item WHERE name = 'lost'";
  const pragmas = [
    "optimize",
    "FOREIGN_KEYS = ON",
    "journal_mode = WAL",
    "busy_timeout = 1",
    "synchronous = OFF",
  ];
  for (
    const sql of [
      "VACUUM",
      "ANALYZE",
      "CREATE TEMP TABLE t (a)",
      ...pragmas.map((each) => `PRAGMA ${each}`),
    ]
  ) {
    {
      using replica = open(path, url, ADMIN_TOKEN);
      await replica.sync();
      await replica.executeMultiple(`INSERT INTO item (name) VALUES ('lost'); ${sql};`);
      deepStrictEqual(await rows(replica, lost), [[1]], sql);
      await write(cluster, "INSERT INTO item (name) VALUES ('plain secret')");
      await rejects(replica.sync(), /WalConflict/, sql);
    }
    for (const suffix of ["", "-info", "-wal", "-shm"]) rmSync(path + suffix, { force: true });
  }
  using replica = open(path, url, ADMIN_TOKEN, { encryptionKey: "0123456789abcdef0123456789abcdef" });
  await replica.sync();
  deepStrictEqual(await rows(replica, lost), [[0]]);
  ok([path, `${path}-wal`].some((file) => Deno.readTextFileSync(file).includes("plain secret")));
});
