/** Checks that reads on the call socket see each write, until witnesses have confirmed enough. Its client may be of another release. */
import { equal } from "node:assert/strict";
import process from "node:process";

const { module, leaderUrl } = JSON.parse(process.argv[2]);
const { connect } = await import(module);
const READS_MIN = 300;

let attemptsMax = 0;
function onCall({ attempts }) {
  attemptsMax = Math.max(attemptsMax, attempts);
}
const db = connect(leaderUrl, { database: "main", onCall });

async function witnessedCount() {
  const text = await (await fetch(`${leaderUrl}/metrics`)).text();
  return Number(/^walraft_witness_reads_total (\d+)/m.exec(text)?.[1] ?? 0);
}

await db.execute("CREATE TABLE IF NOT EXISTS counter AS SELECT 0 AS n");
const before = await witnessedCount();
for (let n = 1; await witnessedCount() - before < READS_MIN; n++) {
  await db.execute("UPDATE counter SET n = ?", [n]);
  for (let count = 0; count < 30; count++) equal((await db.first("SELECT n FROM counter")).n, n);
}
equal(attemptsMax, 1);
