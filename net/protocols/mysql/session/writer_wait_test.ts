import { deepStrictEqual, rejects, strictEqual } from "node:assert/strict";
import { setImmediate } from "node:timers";
import { NodeError } from "../../../../core/base/errors.ts";
import type { ActivityReport, Sql } from "../../../../core/service/sql.ts";
import { ManualClock } from "../../../../tests/support/manual_clock.ts";
import { asNoWaitFailure, withinWait } from "./writer_wait.ts";

const WAITING = { id: "own", state: "waits_for_writer", stateMs: 1_000, waitsFor: "other" };

/** Starts a statement whose checks receive `reports` in turn. Canceling it fails it with `error`. */
function start(reports: (readonly object[] | NodeError)[], error = new NodeError("cancelled", "Canceled")) {
  const clock = new ManualClock();
  const statement = Promise.withResolvers<void>();
  const node = {
    activity: (): Promise<ActivityReport> => {
      const activities = reports.shift();
      return activities instanceof NodeError
        ? Promise.reject(activities)
        : Promise.resolve({ activities } as ActivityReport);
    },
    cancel: () => Promise.resolve(statement.reject(error)),
  } as unknown as Sql;
  const outcome = withinWait(() => statement.promise, {
    node,
    clock,
    database: "main",
    activityId: "own",
    timeMs: 1_000,
  });
  outcome.catch(() => {});
  const tick = async (): Promise<void> => {
    clock.advance(1_000);
    await new Promise((resolve) => setImmediate(resolve));
  };
  return { statement, outcome, tick };
}

Deno.test("a statement times out only after it has waited that long for another transaction", async () => {
  const reports = [
    [{ ...WAITING, state: "running" }, { ...WAITING, id: "other" }],
    new NodeError("no_leader", "There is no leader"),
    [WAITING, { id: "other", isReservation: true }],
    [{ ...WAITING, isReservation: true }],
    [{ ...WAITING, stateMs: 0 }],
    [WAITING],
  ];
  const { outcome, tick } = start(reports);
  for (let left = reports.length; left > 0; left--) await tick();
  deepStrictEqual(reports, []);
  await rejects(outcome, { number: 1205 });
});

Deno.test("neither KILL nor an unknown outcome is reported as a lock timeout", async () => {
  const reports = [[], [WAITING]];
  const killed = start(reports);
  await killed.tick();
  killed.statement.reject(new NodeError("cancelled", "Canceled"));
  await rejects(killed.outcome, { code: "cancelled" });
  // Another check would cancel the connection's next statement.
  await killed.tick();
  strictEqual(reports.length, 1);
  const error = new NodeError("commit_unknown", "No response");
  const unknown = start([[WAITING]], error);
  await unknown.tick();
  await rejects(unknown.outcome, error);
  strictEqual(asNoWaitFailure(error), error);
});
