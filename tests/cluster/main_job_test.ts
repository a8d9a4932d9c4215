/** The first test tier's check of real nodes. It must need nothing but Deno and npm packages. */
import { deepStrictEqual, match, strictEqual } from "node:assert/strict";
import { DatabaseSync } from "node:sqlite";
import { connect } from "../../net/client/mod.ts";
import { WireClient } from "../dqlite/wire_client.ts";
import { RemoteSqlite } from "../grpsqlite/remote_sqlite.ts";
import { PacketClient } from "../mysql/packet_client.ts";
import { freePorts } from "../support/free_ports.ts";
import { type NodeProcess, ProcessCluster } from "./process_cluster.ts";
import { checkWrites, Writers, WRITERS_TABLE } from "./writers.ts";

/** The protocols that need a port of their own. A node serves them on consecutive ports, in this order. */
const LISTENERS = ["dqlite", "mysql", "pages", "line"] as const;

interface Endpoint {
  readonly url: string;
  portOf(listener: (typeof LISTENERS)[number]): number;
}

/** For each protocol, a function that runs one statement on the database `main`. */
const CLIENTS: Readonly<Record<string, (endpoint: Endpoint, sql: string) => Promise<void>>> = {
  "HTTP": async ({ url }, sql) => {
    await post(`${url}/v1/databases/main/execute`, { sql });
  },
  "the typed client": async ({ url }, sql) => {
    await connect(url, { database: "main" }).execute(sql);
  },
  "libSQL": async ({ url }, sql) => {
    const requests = [{ type: "execute", stmt: { sql } }, { type: "close" }];
    const text = await post(`${url}/v1/databases/main/v2/pipeline`, { requests });
    strictEqual(JSON.parse(text).results[0].type, "ok", text);
  },
  "dqlite": async ({ portOf }, sql) => {
    // As in dqlite, a follower only names the leader.
    const first = await WireClient.connect(portOf("dqlite"));
    const { address } = await first.expect("node", { kind: "leader" }).finally(() => first.close());
    const client = await WireClient.connect(Number(address.split(":").at(-1)));
    try {
      await client.expect("database", { kind: "open", name: "main", flags: 0, vfs: "volatile" });
      await client.run(sql);
    } finally {
      client.close();
    }
  },
  "MySQL": async ({ portOf }, sql) => {
    const client = await PacketClient.connect(portOf("mysql"));
    try {
      strictEqual(await client.logIn("root"), 0);
      await client.run("USE main", sql);
    } finally {
      client.close();
    }
  },
  "gRPSQLite": async ({ portOf }, sql) => {
    using mounted = await RemoteSqlite.open("main", "rw", { port: portOf("pages"), version: 2 });
    await mounted.run(sql);
    await mounted.close();
  },
  "the line protocol": async ({ portOf }, sql) => {
    const socket = await Deno.connect({ hostname: "127.0.0.1", port: portOf("line") });
    await socket.write(new TextEncoder().encode(`Query: ${sql}\n\n`));
    await socket.closeWrite();
    match(await new Response(socket.readable).text(), /^200 OK\r\n/);
  },
};

Deno.test("a cluster of three node processes", async (test) => {
  await using cluster = await ProcessCluster.empty(["--exit-with-parent"]);
  const endpoints = new Map([1, 2, 3].map(() => {
    const node = cluster.addNode();
    return [node, listenOnAll(node)];
  }));
  for (const node of cluster.nodes) node.start();
  await cluster.ready();

  const notes: string[] = [];
  const insertOf = (note: string): string => `INSERT INTO note (body) VALUES ('${note}')`;
  const checkNotes = async (): Promise<void> => {
    for (const node of cluster.nodes) {
      const { body } = await node.query("SELECT body FROM note ORDER BY id");
      deepStrictEqual(body.rows?.flat() ?? body, notes, node.name);
    }
  };

  await test.step("replicates a write from any node to every node", async () => {
    await cluster.nodes[0]!.execute("CREATE TABLE note (id INTEGER PRIMARY KEY, body TEXT)");
    for (const node of cluster.nodes) {
      const { status, body } = await node.execute(insertOf(node.name));
      strictEqual(status, 200, JSON.stringify(body));
      notes.push(node.name);
      await checkNotes();
    }
  });

  for (const [protocol, execute] of Object.entries(CLIENTS)) {
    await test.step(`accepts writes through ${protocol} on the leader and on a follower`, async () => {
      const [follower] = await cluster.followers();
      for (const node of [await cluster.leader(), follower!]) {
        const note = `${protocol} on ${node.name}`;
        await execute(endpoints.get(node)!, insertOf(note));
        notes.push(note);
      }
      await checkNotes();
    });
  }

  await test.step("returns a backup that SQLite opens", async () => {
    const [follower] = await cluster.followers();
    const path = `${cluster.directory}/backup.db`;
    await Deno.writeFile(path, await follower!.backup());
    using backup = new DatabaseSync(path);
    strictEqual(backup.prepare("PRAGMA integrity_check").get()?.integrity_check, "ok");
    deepStrictEqual(backup.prepare("SELECT body FROM note ORDER BY id").all().map(({ body }) => body), notes);
  });

  await test.step("loses no acknowledged write when the leader is killed (promises 1, 4, 5)", async () => {
    const leader = await cluster.leader();
    strictEqual((await leader.execute(WRITERS_TABLE)).status, 200);
    await using writers = new Writers(cluster, 4);
    await writers.acknowledgedReaches(50);
    await leader.kill();
    await writers.acknowledgedReaches(50);
    const tally = await writers.stop();
    leader.start();
    await cluster.ready();
    await checkWrites(cluster, tally);
    await checkNotes();
  });
});

function listenOnAll(node: NodeProcess): Endpoint {
  const first = freePorts(LISTENERS.length);
  LISTENERS.forEach((listener, i) => node.extra.push("--listen", `${listener}=127.0.0.1:${first + i}`));
  return { url: node.url, portOf: (listener) => first + LISTENERS.indexOf(listener) };
}

/** Returns the body of the response, which must have status 200. */
async function post(url: string, body: unknown): Promise<string> {
  const headers = { "content-type": "application/json" };
  const response = await fetch(url, { method: "POST", headers, body: JSON.stringify(body) });
  const text = await response.text();
  strictEqual(response.status, 200, text);
  return text;
}
