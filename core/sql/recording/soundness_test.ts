import { deepStrictEqual, ok } from "node:assert/strict";
import { randomWrite, schemaChange, WORKLOAD_SCHEMA } from "../../../tests/support/change_workload.ts";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { SimDisk } from "../../../tests/support/sim_disk.ts";
import { StoreFixture } from "../../../tests/support/store_fixture.ts";
import type { LiveRun } from "../../executor/live_job.ts";
import { ChangedPages } from "../../group/live/changed_pages.ts";

const SCHEMA = [
  ...WORKLOAD_SCHEMA,
  "CREATE TABLE m (id INTEGER PRIMARY KEY, room, v)",
  "CREATE INDEX m_room ON m (room DESC)",
  "CREATE TABLE w (k PRIMARY KEY, g, v) WITHOUT ROWID",
  "CREATE INDEX w_g ON w (g)",
  "CREATE TABLE narrow (id INTEGER PRIMARY KEY)",
  "CREATE VIRTUAL TABLE f USING fts5(t)",
];

function randomQuery(random: SeededRandom): string {
  const [n, room] = [random.integer(0, 399), random.integer(0, 59)];
  return random.pick([
    `SELECT * FROM m WHERE id = ${n}`,
    `SELECT * FROM m WHERE room = ${room} ORDER BY id DESC LIMIT 3`,
    `SELECT count(*) FROM m WHERE room BETWEEN ${room} AND ${room + 1}`,
    `SELECT * FROM m WHERE id < ${n} ORDER BY id DESC LIMIT 2`,
    `SELECT m.id, w.v FROM m LEFT JOIN w ON k = id WHERE room = ${room}`,
    `SELECT 1 FROM m, narrow WHERE m.id = ${n} AND narrow.id = m.room`,
    `SELECT ${room} IN (SELECT room FROM m), ${n} IN (SELECT k FROM w)`,
    `SELECT * FROM w WHERE k = ${n}`,
    `SELECT * FROM w WHERE k > ${n} LIMIT 2`,
    `SELECT v FROM w WHERE g = ${room}`,
    `SELECT (SELECT max(id) FROM narrow), EXISTS (SELECT 1 FROM narrow WHERE id = ${n})`,
    `SELECT rowid FROM f WHERE f MATCH 'w${room}'`,
    `SELECT quote(v) FROM plain WHERE id = ${n}`,
    `SELECT id FROM plain WHERE v > 'text ${n}' ORDER BY v LIMIT 2`,
    `SELECT id, length(v) FROM huge WHERE id >= (${n} - 200) * 46116860184273879 LIMIT 2`,
    `SELECT k, substr(v, -4) FROM named WHERE k = 'é-k${n}'`,
    `SELECT quote(a), length(v) FROM clustered WHERE b = 'Aú' AND a > ${n - 200} LIMIT 2`,
    `SELECT substr(v, -4) FROM long_keys WHERE k >= printf('%.*c', ${n % 4} * 400, 'x') || ${n} LIMIT 1`,
    `SELECT count(*) FROM ${random.pick(["m", "w", "keyless", "pragma_page_count WHERE page_count < 2000"])}`,
  ]);
}

function randomChange(random: SeededRandom, step: number): string {
  const [n, room] = [random.integer(0, 399), random.integer(0, 59)];
  const last = n + random.pick([0, 0, 0, 0, 5, 200]);
  const each = `WITH RECURSIVE n(i) AS (SELECT ${n} UNION ALL SELECT i + 1 FROM n WHERE i < ${last})`;
  const value = `printf('%.*c', ${random.pick([1, 1, 20, 700])}, 'x') || ${step}`;
  return random.pick([
    `${each} REPLACE INTO m SELECT i, (i + ${room}) % 60, ${value} FROM n`,
    `${each} REPLACE INTO w SELECT i, (i + ${room}) % 60, ${value} FROM n`,
    `${each} REPLACE INTO narrow SELECT i FROM n`,
    `INSERT INTO m (room, v) VALUES (${room}, ${step})`,
    `UPDATE m SET room = ${room} WHERE id = ${n}`,
    `UPDATE w SET v = ${step} WHERE k % 7 = ${n % 7}`,
    `DELETE FROM m WHERE room = ${room}`,
    `DELETE FROM ${random.pick(["m WHERE id", "w WHERE k", "narrow WHERE id"])} BETWEEN ${n} AND ${last}`,
    `REPLACE INTO f (rowid, t) VALUES (${n % 40}, 'w${room} text')`,
    randomWrite(random),
    randomWrite(random),
    randomWrite(random),
  ]);
}

/** After every commit, compares each result that counts as current with that of an ordinary query. */
export async function compareWithReruns(seed: number, steps: number) {
  const random = new SeededRandom(seed);
  const fixture = await StoreFixture.open(new SimDisk({ seed }), [512, 1_024, 4_096, 65_536][seed % 4]);
  await fixture.write(...SCHEMA, ...Array.from({ length: 60 }, () => randomChange(random, 0)));
  const markKey = random.bytes(16);
  const changes = new ChangedPages(fixture.store, "main", { log: fixture.log, markKey });
  const byPage = new ChangedPages(fixture.store, "main");
  const queries = Array.from({ length: 120 }, () => ({ sql: randomQuery(random), index: -1 }));
  const runs = new Map<object, LiveRun & { readonly value: unknown }>();
  const totals = { checks: 0, changed: 0, reruns: 0, rerunsByPage: 0 };
  const options = { parameters: [], format: "json", rowShape: "arrays", timeoutMs: 10_000 } as const;
  for (let step = 0, schemaChanges = 0; step < steps; step++) {
    const writes = Array.from({ length: random.pick([1, 1, 1, 4]) }, () => randomChange(random, step));
    if (step % 50 === 49) writes.push(random.chance(0.3) ? "VACUUM" : schemaChange(random, schemaChanges++));
    for (const sql of writes) ok((await fixture.write(sql)).diedAt === undefined);
    const index = await fixture.commit();
    for (const each of [changes, byPage]) each.collect();
    const view = fixture.openView();
    for (const query of queries) {
      const [last, value] = [runs.get(query), await fixture.read(view, query.sql)];
      totals.checks++;
      totals.changed += Number(JSON.stringify(value) !== JSON.stringify(last?.value));
      totals.rerunsByPage += Number(byPage.affects(last?.reads, query.index));
      if (changes.affects(last?.reads, query.index)) {
        const live = { lane: "long", markKey, queries: [{ ...options, sql: query.sql }] } as const;
        const run = (await fixture.runLiveJob(view, live))[0] as LiveRun;
        runs.set(query, { ...run, value: JSON.parse(`{${new TextDecoder().decode(run.result!.bytes)}}`) });
        query.index = index;
        totals.reruns++;
      }
      deepStrictEqual(runs.get(query)!.value, value, `seed ${seed}, step ${step}: ${query.sql}`);
    }
    view.close();
    for (const each of [changes, byPage]) each.forgetThrough(index);
    if (step % 37 === 36) await fixture.checkpoint();
  }
  await fixture.close();
  return totals;
}

Deno.test("a live query whose marks survive has the result of an ordinary query", async () => {
  const { reruns, rerunsByPage } = await compareWithReruns(4, 60);
  ok(reruns < rerunsByPage);
});
