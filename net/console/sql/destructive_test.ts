import { deepEqual, equal, rejects } from "node:assert/strict";
import { WalraftError } from "../../client/mod.ts";
import { describeEffects, type DryRunResult, isDrop, sendConfirmed } from "./destructive.ts";
import { statementsIn } from "./script.ts";

const failure = (code: string) =>
  new WalraftError({ code, message: code, retry: "never", mayHaveCommitted: false });
const removed = (table: string, count: number) => ({ table, added: 0, changed: 0, removed: count });

interface Responses {
  readonly dryRun?: DryRunResult | WalraftError;
  readonly declines?: boolean;
}

/** Records each request and confirmation prompt in `steps`. */
async function stepsOf(sql: string, { dryRun = {}, declines }: Responses, steps: string[] = []) {
  await sendConfirmed(statementsIn(sql), (options) => {
    steps.push(Object.keys(options)[0] ?? "write");
    const response = options.dryRun ? dryRun : {};
    return response instanceof Error ? Promise.reject(response) : Promise.resolve(response);
  }, ({ effects }) => {
    steps.push(effects.join(" "));
    return declines ? Promise.reject(new Error("declined")) : Promise.resolve();
  });
  return steps;
}

Deno.test("sendConfirmed() writes only after confirmation if a statement changes every row", async () => {
  const responses = { dryRun: { wouldChange: [removed("task", 6)] } };
  const asked = ["dryRun", "This removes 6 rows from task."];
  deepEqual(await stepsOf("DELETE FROM task", responses), [...asked, "write"]);
  const steps: string[] = [];
  await rejects(stepsOf("DELETE FROM task", { ...responses, declines: true }, steps), /declined/);
  deepEqual(steps, asked);
});

Deno.test("sendConfirmed() asks nothing when no data is at risk, and stops when the dry run fails", async () => {
  deepEqual(await stepsOf("DELETE FROM task WHERE id = 1", {}), ["write"]);
  for (const dryRun of [{ wouldChange: [] }, failure("database_not_found")]) {
    deepEqual(await stepsOf("DROP TABLE IF EXISTS gone", { dryRun }), ["dryRun", "write"]);
  }
  const steps: string[] = [];
  await rejects(stepsOf("DROP TABLE task", { dryRun: failure("timeout") }, steps), /timeout/);
  deepEqual(steps, ["dryRun"]);
});

Deno.test("isDrop() ignores the word in names, strings and comments", () => {
  const drops = statementsIn("/* x */ drop view v; ALTER TABLE t DROP c; alter table t drop column c");
  deepEqual(drops.map(isDrop), [true, true, true]);
  const others = `ALTER TABLE t ADD "drop" DEFAULT 'drop' /* drop */; EXPLAIN DROP TABLE t; SELECT 'DROP'`;
  equal(statementsIn(others).some(isDrop), false);
});

Deno.test("describeEffects() names cascades and dropped objects, and still warns when the node cannot count", () => {
  const drop = statementsIn("DROP TABLE task");
  const wouldChange = [
    { table: "log", added: 1, changed: 0, removed: 0 },
    removed("task", 1200),
    removed("sqlite_schema", 2),
  ];
  deepEqual(describeEffects({ wouldChange }, drop), [
    "This removes 1,200 rows from task.",
    "This adds 1 row to log.",
    "This drops 2 schema objects (tables, indexes, views or triggers).",
  ]);
  deepEqual(describeEffects({ changes: 0 }, drop), [
    "This drops part of the schema. The node cannot count the affected rows.",
  ]);
  deepEqual(
    describeEffects({ results: [{ changes: 2 }, { changes: 4 }] }, statementsIn("DELETE FROM task")),
    [
      "This changes or removes at least 6 rows.",
    ],
  );
});
