import { deepStrictEqual, equal, match } from "node:assert/strict";
import { connect } from "../../net/client/mod.ts";
import { Command } from "../../net/protocols/mysql/packets/protocol.ts";
import { packet, PacketClient } from "../mysql/packet_client.ts";
import { eventually, type JsonResponse, ProcessCluster } from "./process_cluster.ts";

const MIB = 1024 * 1024;
/** This budget allows 8 MiB of requests and 16 MiB of large results. */
const BUDGET = ["--memory", "512MiB", "--processes", "0"];

function assertRejected({ body: { error } }: JsonResponse, code: string): void {
  equal(error?.code, code);
  match(error.message, /raise --memory/);
}

Deno.test("under --memory, a request or result that does not fit gets an error that names the option", async () => {
  await using cluster = await ProcessCluster.serving("mysql", 1, BUDGET);
  const node = cluster.nodes[0]!;
  await node.execute("CREATE TABLE t (a)");
  const large = "x".repeat(9 * MIB);
  assertRejected(await node.execute("INSERT INTO t VALUES (?)", [large]), "body_too_large");

  const mysql = await PacketClient.connect(node.protocolPort);
  await mysql.logIn("anyone");
  const command = new Uint8Array(9 * MIB).fill(0x20);
  command[0] = Command.query;
  await mysql.send(packet(command, 0));
  match(new TextDecoder().decode((await mysql.next())?.payload), /split it, or raise --memory/);
  mysql.close();

  // Two clients stop reading a result that is larger than the socket buffers.
  const sql = `WITH c (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c WHERE i < 27) SELECT hex(zeroblob(${
    MIB / 8
  })) FROM c`;
  const body = JSON.stringify({ sql });
  const head = `POST /v1/databases/main/query HTTP/1.1\r\nhost: localhost\r\ncontent-length: ${body.length}`;
  const stall = async (): Promise<Deno.Conn> => {
    const socket = await Deno.connect({ hostname: "127.0.0.1", port: node.httpPort });
    await socket.write(new TextEncoder().encode(`${head}\r\n\r\n${body}`));
    await socket.read(new Uint8Array(1));
    return socket;
  };
  const slow = [await stall(), await stall()];
  assertRejected(await node.query(sql), "queue_full");
  equal((await node.execute("INSERT INTO t VALUES (1)")).status, 200);
  const quiet = connect(node.url).database("quiet");
  await quiet.execute("CREATE TABLE t (a)");
  equal((await quiet.query(sql)).rows.length, 27);
  quiet.close();
  for (const socket of slow) socket.close();
  await eventually("the result fits", async () => (await node.query(sql)).status === 200);
});

Deno.test("a leader counts forwarded requests against its --memory", async () => {
  await using cluster = await ProcessCluster.start(1, BUDGET);
  const follower = cluster.addNode();
  follower.extra.splice(follower.extra.indexOf("--memory"), 2);
  follower.start();
  await cluster.ready();
  await follower.execute("CREATE TABLE t (a)");
  const insert = (bytes: number) => follower.execute("INSERT INTO t VALUES (length(?))", ["x".repeat(bytes)]);
  assertRejected(await insert(9 * MIB), "body_too_large");
  // The second request fits only if the first one released its bytes.
  deepStrictEqual([(await insert(5 * MIB)).status, (await insert(5 * MIB)).status], [200, 200]);
});

Deno.test("under --memory, the change feed sends a row that exceeds a result's share, or else a reset", async () => {
  await using cluster = await ProcessCluster.start(1, BUDGET);
  const { url } = cluster.nodes[0]!;
  const db = connect(url).database("main");
  await db.execute("CREATE TABLE file (name TEXT, data BLOB)");
  const read = (after?: number): Promise<string[]> =>
    Array.fromAsync(
      db.changes({ consumer: "copy", after, follow: false }),
      (change) => change.op === "reset" ? change.reason : change.op,
    );
  await read();
  const { index } = await db.execute("INSERT INTO file VALUES ('a', zeroblob(7000000))");
  deepStrictEqual(await read(), ["insert"]);
  const renamed = await db.execute("UPDATE file SET name = 'b'");
  const events = await fetch(`${url}/v1/databases/main/changes?after=${index}&until=${renamed.index}`, {
    headers: { accept: "text/event-stream" },
  });
  match((await events.text()).slice(0, 200), /"op":"update"/);
  deepStrictEqual(await read(), ["update"]);

  // JSON needs six bytes for each of these characters.
  await db.execute("UPDATE file SET data = printf('%.*c', 6000000, char(1))");
  deepStrictEqual(await read(), ["too_large"]);
  deepStrictEqual(await read(0), ["too_large"]);
  await db.execute("INSERT INTO file VALUES ('later', NULL)");
  deepStrictEqual(await read(), ["insert"]);

  // SQLite does not build a trailing zeroblob in memory, so it can store a row that it cannot read.
  await db.execute("INSERT INTO file VALUES ('huge', zeroblob(40000000))");
  deepStrictEqual(await read(), ["too_large"]);
  db.close();
});
