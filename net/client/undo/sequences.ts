/** Restores the AUTOINCREMENT counters that an entry reset. A counter is never lowered, so no ID is issued twice. */
import { foldCase } from "../../../core/sql_text/sql_tokens.ts";
import { sqlLiteral } from "../../common/value_text.ts";
import type { ReadAt } from "./schema.ts";
import type { Write } from "./steps.ts";

const COUNTERS = "SELECT CAST(name AS TEXT), quote(CAST(seq AS INTEGER)) FROM sqlite_sequence " +
  "WHERE name NOT NULL AND seq NOT NULL";

/** @param isSelected takes a table's name in lowercase */
export async function sequenceSteps(
  read: ReadAt,
  index: number,
  isSelected: (table: string) => boolean,
): Promise<Write[]> {
  const countersAt = async (at: number): Promise<Map<string, bigint>> =>
    new Map((await read(at, COUNTERS)).map(([name, seq]) => [name as string, BigInt(seq as string)]));
  const [before, after] = [await countersAt(index - 1), await countersAt(index)];
  return [...before].flatMap(([table, seq]) => {
    if (seq <= (after.get(table) ?? 0n) || !isSelected(foldCase(table))) return [];
    const name = sqlLiteral(table);
    return [
      { sql: `DELETE FROM main.sqlite_sequence WHERE name = ${name} AND coalesce(seq, 0) + 0 < ${seq}` },
      {
        sql: `INSERT INTO main.sqlite_sequence SELECT ${name}, ${seq} ` +
          `WHERE NOT EXISTS (SELECT 1 FROM main.sqlite_sequence WHERE name = ${name})`,
      },
    ];
  });
}
