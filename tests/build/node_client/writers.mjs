/**
 * Writes, reads and runs transactions until its input ends, and then checks that each write was applied once. It prints
 * the node and the path of some calls.
 */
import { deepStrictEqual, equal } from "node:assert/strict";
import process from "node:process";
import { setTimeout as sleep } from "node:timers/promises";
import { connect } from "walraft";

const { urls, options } = JSON.parse(process.argv[2]);
let callCount = 0;
function onCall({ node, transport, httpReason }) {
  if (++callCount % 10 === 0) console.log(node, httpReason ?? transport);
}
const db = connect(urls, { database: "written", onCall, ...options });

let isDone = false;
process.stdin.on("end", () => isDone = true).resume();
await db.batch(["DROP TABLE IF EXISTS t", "CREATE TABLE t (writer, n)"]);

async function write(writer) {
  const insert = (target, n) => target.execute("INSERT INTO t VALUES (?, ?)", [writer, n]);
  // Without a key, the outcome of an interrupted COMMIT is unknown on either path.
  const usesTransactions = writer === 0 && options.idempotencyKeys !== false;
  for (let n = 1; !isDone; n++) {
    if (usesTransactions) await db.transaction((tx) => insert(tx, n));
    else equal((await insert(db, n)).changes, 1);
    const found = await db.first("SELECT count(*) AS count, max(n) AS n FROM t WHERE writer = ?", [writer]);
    deepStrictEqual(found, { count: n, n });
    await sleep(20);
  }
}

await Promise.all([0, 1, 2, 3].map(write));
