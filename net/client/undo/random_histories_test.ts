import { deepEqual, ok } from "node:assert/strict";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import {
  COUNTER,
  SEARCH,
  SHOP,
  STAMP,
  stateOf,
  undo,
  withHistory,
} from "../../../tests/support/undo_scene.ts";
import { isWalraftError } from "../walraft_error.ts";
import { UndoRefused } from "./refusal.ts";

const SEEDS = Number(Deno.env.get("UNDO_SEEDS") ?? 10);
const SCHEMA = [
  ...SHOP,
  ...SEARCH,
  ...STAMP,
  ...COUNTER,
  "CREATE TABLE tag (id, label UNIQUE, ticket REFERENCES ticket ON DELETE SET NULL, PRIMARY KEY (id)) WITHOUT ROWID",
  "INSERT INTO tag VALUES (1, 'l1', 1), (2, 'l2', 3), (3, 'l3', NULL)",
];
const TABLES = ["customer", "ticket", "tag"] as const;

/** Returns writes to different rows. Each stores a value that no other one does, except for a tag's label. */
function writesOf(random: SeededRandom, count: number, name: string): string[] {
  const upTo = (max: number): number => 1 + Math.floor(random.next() * max);
  const writes = new Map<string, string>();
  while (writes.size < count) {
    const [table, id, value] = [TABLES[upTo(3) - 1]!, upTo(6), `'${name}${writes.size}'`];
    const [row, change] = {
      customer: [value, `name = ${value}`],
      ticket: [
        `${upTo(4)}, ${value}, 'new', 0`,
        `${upTo(2) === 1 ? `customer = ${upTo(4)}, title` : "state"} = ${value}`,
      ],
      tag: [`'l${upTo(6)}', ${upTo(5)}`, `label = ${value}`],
    }[table];
    const choices = [
      `INSERT INTO ${table} VALUES (${id}, ${row})`,
      `UPDATE ${table} SET ${change} WHERE id = ${id}`,
      `DELETE FROM ${table} WHERE id = ${id}`,
    ];
    if (!writes.has(table + id)) writes.set(table + id, choices[id > 4 ? 0 : upTo(3) - 1]!);
  }
  return [...writes.values()];
}

function ignoreConstraint(error: unknown): undefined {
  if (!isWalraftError(error, "constraint_failed")) throw error;
}

Deno.test("after random histories, an undo equals a database without the mistake or changes nothing", () =>
  withHistory(1, async ({ client }) => {
    const outcomes = { exact: 0, refused: 0 };
    for (let seed = 1; seed <= SEEDS; seed++) {
      const random = new SeededRandom(seed);
      const [db, control] = [client.database(`db${seed}`), client.database(`control${seed}`)];
      await db.batch(SCHEMA);
      let mistake;
      while (!mistake?.results.some(({ changes }) => changes > 0)) {
        mistake = await db.batch(writesOf(random, 2, "mistake")).catch(ignoreConstraint);
      }
      // A write that failed or found no row because of the mistake is not repaired.
      const later: string[] = [];
      for (const sql of writesOf(random, 4, "later")) {
        if ((await db.execute(sql).catch(ignoreConstraint))?.changes) later.push(sql);
      }
      const before = await stateOf(db);
      const refusal: unknown = await undo(db, mistake.index, { leave: ["stats"] }).then(
        () => undefined,
        (error) => error,
      );
      if (refusal === undefined) await control.batch([...SCHEMA, ...later]);
      else {
        ok(
          refusal instanceof UndoRefused && /\(\w+ = |tag to ticket/.test(refusal.message),
          `seed ${seed}: ${refusal}`,
        );
      }
      deepEqual(
        { seed, ...await stateOf(db) },
        { seed, ...refusal === undefined ? await stateOf(control) : before },
      );
      outcomes[refusal === undefined ? "exact" : "refused"]++;
    }
    ok(outcomes.exact >= SEEDS / 3 && outcomes.refused > 0, JSON.stringify(outcomes));
  }));
