/** Tests libSQL's protocol with its low-level client, in both encodings and over both transports. */
import { deepStrictEqual, rejects, strictEqual } from "node:assert/strict";
import { type Batch, BatchCond, openHttp, openWs, type Stream } from "@libsql/hrana-client";

const VALUES = [
  null,
  1n,
  -9223372036854775808n,
  1e16,
  -0.5,
  "é\0'",
  "",
  new Uint8Array([0, 255]).buffer,
] as const;

/**
 * The result is large enough that the node needs several event loop turns to find the row boundaries in the
 * JSON.
 */
const MANY_ROWS =
  "WITH RECURSIVE n(i) AS (VALUES (1) UNION ALL SELECT i + 1 FROM n WHERE i < 5000) SELECT i, ?, i * 0.5 FROM n";

/** Runs a fixed set of requests and returns all responses. */
async function use(stream: Stream, hasCursors: boolean): Promise<unknown[]> {
  stream.intMode = "bigint";
  await stream.sequence(
    "DROP TABLE IF EXISTS t; CREATE TABLE t (id INTEGER PRIMARY KEY, a VARCHAR(5) UNIQUE)",
  );
  const heard: unknown[] = [
    await stream.query(["SELECT ?, ?, ?, ?, ?, ?, ?, ?", [...VALUES]]),
    await stream.run(["INSERT INTO t (a) VALUES (:a), ('y')", { a: "x" }]),
    await stream.describe("SELECT id, a AS b FROM t WHERE a = :a OR id = ?3"),
    await stream.query([MANY_ROWS, [`}],[{"type":"text`]]),
  ];
  for (const isCursor of hasCursors ? [false, true] : [false]) {
    const batch: Batch = stream.batch(isCursor);
    const first = batch.step();
    const rows = first.query("SELECT id, a FROM t ORDER BY id");
    const failing = batch.step().condition(BatchCond.ok(first));
    const failure = failing.run("INSERT INTO t (a) VALUES ('x')").then(() => "none", (error) => error.code);
    const conditions = [BatchCond.error(failing), BatchCond.not(BatchCond.ok(failing))];
    const last = batch.step().condition(BatchCond.and(batch, conditions)).queryValue(
      "SELECT count(*) FROM t",
    );
    const skipped = batch.step().condition(BatchCond.or(batch, [BatchCond.ok(failing)])).run("DELETE FROM t");
    await batch.execute();
    heard.push(
      (await rows)?.rows.map((row) => [row.id, row.a]),
      await failure,
      (await last)?.value,
      await skipped,
    );
  }
  await rejects(stream.query("SELEC"), /SQL string could not be parsed/);
  stream.closeGracefully();
  return heard;
}

/** Checks that all protocol versions and transports return the same results for the database at `url`. */
export async function compareEncodings(url: string): Promise<void> {
  const responses: [string, unknown[]][] = [];
  for (const version of [2, 3] as const) {
    const http = openHttp(url, undefined, undefined, undefined, version);
    const socket = openWs(url.replace("http", "ws"), undefined, version);
    for (const [name, client] of [["HTTP", http], ["WebSocket", socket]] as const) {
      strictEqual(await client.getVersion(), version, `${name} must use version ${version}`);
      const heard = await use(client.openStream(), version === 3);
      responses.push([`${name} ${version}`, heard.slice(0, 8)]);
      if (version === 3) {
        deepStrictEqual(
          heard.slice(8),
          heard.slice(4, 8),
          "a cursor must return the same results as a batch",
        );
      }
      if (version === 3) strictEqual(await client.openStream().getAutocommit(), true);
    }
    http.close();
    socket.close();
  }
  const [[, expected] = []] = responses;
  for (const [name, heard] of responses) deepStrictEqual(heard, expected, name);
}
