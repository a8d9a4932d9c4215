/** Tests the state that a session keeps between statements, and passes to its successor. */
import { deepStrictEqual, rejects } from "node:assert/strict";
import { NodeError } from "../../../core/base/errors.ts";
import { recordedSession } from "../../../tests/support/recorded_session.ts";
import type { Session, SessionState } from "./session.ts";

const WRITE = "DELETE FROM t";
const saved = (session: Session): SessionState => JSON.parse(JSON.stringify(session.save()));

Deno.test("Session saves and restores each part of its state, and knows whether it has any", async () => {
  const cases: readonly (readonly [sql: string, state: SessionState, hasOnlyCounters: boolean])[] = [
    ["SELECT 1", {}, true],
    ["PRAGMA foreign_keys = OFF", { foreignKeys: "off" }, false],
    ["PRAGMA statement_timeout = 5", { timeoutMs: 5 }, false],
    ["PRAGMA legacy_alter_table = ON", { altersAsLegacy: true }, false],
    ["PRAGMA legacy_alter_table = ON; PRAGMA legacy_alter_table = OFF", { altersAsLegacy: false }, true],
    ["BEGIN; CREATE TEMP TABLE t (a); COMMIT", { temporary: [{ type: "table", name: "t" }] }, false],
    [WRITE, { counters: [2, String(2n ** 60n)] }, true],
  ];
  for (const [sql, state, hasOnlyCounters] of cases) {
    const { node, session, run } = recordedSession({ isConnection: true });
    const outcome = { rowCount: 0, changes: 2n, lastInsertRowid: 2n ** 60n, totalChanges: 0 };
    node.fields = { ...node.fields, outcome };
    await run(sql);
    const next = recordedSession().session;
    next.restore(state);
    for (const each of [session, next]) {
      const isUnused = hasOnlyCounters && sql !== WRITE;
      deepStrictEqual(
        [saved(each), each.hasOnlyCounters, each.isUnused],
        [state, hasOnlyCounters, isUnused],
        sql,
      );
    }
  }
  const { session, run } = recordedSession();
  session.restore({ defersForeignKeys: true });
  deepStrictEqual(saved(session), { defersForeignKeys: true });
  await run("BEGIN");
  deepStrictEqual([saved(session), session.hasOnlyCounters], [{}, false]);
});

Deno.test("a restored session never invents a counter that was not saved", async () => {
  const { node, session, run, callsOf } = recordedSession();
  session.restore({ counters: [0, "0"] });
  await rejects(run("SELECT total_changes()"), /total_changes\(\) is unknown/);
  deepStrictEqual(await callsOf("SELECT changes()"), ["query SELECT changes()"]);
  await run(WRITE);
  deepStrictEqual(node.writes[0]?.client, { foreignKeys: true, changes: 0, lastInsertRowid: 0 });
  const [lost, wrapped] = [recordedSession(), recordedSession().session];
  lost.session.restore({ counters: "lost" });
  deepStrictEqual(saved(lost.session), { counters: "lost" });
  await rejects(lost.run("SELECT last_insert_rowid()"), /previous stream was lost/);
  wrapped.restore({ counters: [1, String(2n ** 64n - 1n)] });
  deepStrictEqual(wrapped.counters.values, { changes: 1, lastInsertRowid: -1n });
});

Deno.test("Session takes its counters from successful and failed writes, inside and outside transactions", async () => {
  for (const [begin, call] of [["", "write"], ["BEGIN", "run"]] as const) {
    const { node, session, run } = recordedSession();
    const counters = () => [
      session.counters.values.changes,
      session.counters.values.lastInsertRowid,
      session.counters.total,
    ];
    const respond = (changes: number, lastInsertRowid: number, totalChanges: number) =>
      node.fields = { ...node.fields, outcome: { rowCount: 0, changes, lastInsertRowid, totalChanges } };
    respond(1, 2, 3);
    await run(`${begin}; ${WRITE}`);
    respond(4, 5, 6);
    await run("SELECT 1");
    deepStrictEqual(counters(), [1, 2, 3]);
    await run("DROP TABLE u");
    deepStrictEqual(counters(), [1, 2, 6]);
    node.fail(
      `${call} ${WRITE}`,
      new NodeError("constraint_failed", "failed", { counters: { changes: 7, rowid: "8", total: 9 } }),
    );
    await rejects(run(WRITE), { code: "constraint_failed" });
    deepStrictEqual(counters(), [7, 8n, 9]);
  }
});
