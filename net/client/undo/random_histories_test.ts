import { deepEqual, ok } from "node:assert/strict";
import { sized } from "../../../tests/support/rotation.ts";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { undo, withHistory } from "../../../tests/support/undo_scene.ts";
import { BLOG_COLUMNS, RandomBlog } from "../../../tests/support/undo_schemas.ts";
import type { Database } from "../database.ts";
import { isWalraftError } from "../walraft_error.ts";
import { UndoRefused } from "./refusal.ts";

const SEEDS = Number(Deno.env.get("UNDO_SEEDS") ?? sized(12, 300));
const LATER_WRITES = 6;

type Row = Readonly<Record<string, unknown>>;
/** Rows by names such as `post 3`. */
type Rows = ReadonlyMap<string, Row>;

const ALL_ROWS = Object.entries(BLOG_COLUMNS).map(([table, columns]) =>
  `SELECT '${table} ' || id, json_object(${
    [...columns, "children"].map((name) => `'${name}', ${name}`)
  }) FROM ${table}`
).join(" UNION ALL ");

async function rowsOf(db: Database): Promise<Rows> {
  const { rows } = await db.query(ALL_ROWS, [], { rows: "arrays" });
  return new Map(rows.map(([name, row]) => [String(name), JSON.parse(String(row))]));
}

/**
 * Returns the cells and keys that a write changed, and the keys that it needs. A counter is not among them, because
 * only triggers change it.
 */
function footprint(before: Rows, after: Rows): { changed: Set<string>; needed: Set<string> } {
  const [changed, needed] = [new Set<string>(), new Set<string>()];
  for (const name of new Set([...before.keys(), ...after.keys()])) {
    const [key, unique, ...others] = BLOG_COLUMNS[name.split(" ")[0] as keyof typeof BLOG_COLUMNS];
    const [old, now] = [before.get(name), after.get(name)];
    for (const column of [key, unique, ...others].filter((each) => old?.[each] !== now?.[each])) {
      changed.add(column === key ? name : `${name} ${column}`);
      for (const row of [old, now].filter((each) => each !== undefined)) {
        if (column === unique) changed.add(`${column} ${row[column]}`);
        if (column in BLOG_COLUMNS) needed.add(`${column} ${row[column]}`);
      }
    }
  }
  return { changed, needed };
}

function ignoreConstraint(error: unknown): undefined {
  if (!isWalraftError(error, "constraint_failed")) throw error;
}

Deno.test("after random histories, an undo equals a database without the mistake or changes nothing", () =>
  withHistory(1, async ({ client }) => {
    const outcomes = { independent: 0, overlapping: 0, refused: 0, incomparable: 0 };
    for (let seed = 1; seed <= SEEDS; seed++) {
      const blog = new RandomBlog(new SeededRandom(seed));
      const [db, control] = [client.database(`db${seed}`), client.database(`control${seed}`)];
      const stateOf = async (each: Database) => ({
        seed,
        rows: await rowsOf(each),
        words: (await each.query(blog.search)).rows,
      });
      await db.batch(blog.schema);
      let rows = await rowsOf(db);
      /** Returns undefined if the statements failed or changed nothing. */
      const run = async (statements: readonly string[]) => {
        const before = rows;
        const result = await db.batch(statements).catch(ignoreConstraint);
        const effect = footprint(before, rows = await rowsOf(db));
        return result && effect.changed.size > 0 ? { ...effect, index: result.index } : undefined;
      };
      let mistake;
      while (mistake === undefined) mistake = await run(blog.mistake());
      const touched = mistake.changed.union(mistake.needed);
      const later: string[] = [];
      let [overlaps, isComparable] = [false, true];
      const taken = new Set<string>();
      while (later.length < LATER_WRITES) {
        // A write that fails or changes nothing because of the mistake is not repaired.
        const sql = blog.write();
        const effect = await run([sql]);
        if (effect === undefined) continue;
        later.push(sql);
        // A row that took a key of the mistake and gave it up again could not have existed without the mistake.
        if (!sql.startsWith("INSERT")) isComparable &&= effect.changed.isDisjointFrom(taken);
        else for (const key of effect.changed.intersection(mistake.changed)) taken.add(key);
        overlaps ||= !effect.changed.isDisjointFrom(touched);
      }
      const before = await stateOf(db);
      const refusal: unknown = await undo(db, mistake.index).then(() => undefined, (error) => error);
      if (refusal === undefined && !isComparable) {
        outcomes.incomparable++;
        continue;
      }
      if (refusal === undefined) await control.batch([...blog.schema, ...later]);
      else ok(refusal instanceof UndoRefused && overlaps, `seed ${seed}: ${refusal}`);
      deepEqual(await stateOf(db), refusal === undefined ? await stateOf(control) : before);
      outcomes[refusal !== undefined ? "refused" : overlaps ? "overlapping" : "independent"]++;
    }
    if (Deno.env.has("UNDO_SEEDS")) console.log(outcomes);
    ok(outcomes.independent >= SEEDS / 4 && outcomes.refused > 0, JSON.stringify(outcomes));
  }));
