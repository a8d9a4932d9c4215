/** Builds MySQL's error messages for foreign key violations. SQLite does not report which foreign key failed. */
import type { Sql } from "../../../../core/service/sql.ts";
import { MysqlFailure } from "../failure.ts";
import { inBackticks } from "../sql/literals.ts";
import { hasValue, type Reference, referencesOf } from "./table_columns.ts";

export interface ReferringWrite {
  readonly keyword: string;
  readonly table: string;
  /** Whether an UPDATE sets the column. */
  sets(column: string): boolean;
  /** Returns the column's value if the write has a single row and the value is known. */
  valueOf(column: string): string | undefined;
}

export async function brokenReference(
  node: Sql,
  database: string,
  write: ReferringWrite,
): Promise<MysqlFailure> {
  const { keyword, table } = write;
  const references = await referencesOf(node, database, table).catch(() => []);
  const isSame = (name: string): boolean => name.toLowerCase() === table.toLowerCase();
  const own = references.filter(({ child, from }) =>
    isSame(child) && (keyword !== "UPDATE" || from.some((column) => write.sets(column)))
  );
  if (keyword === "DELETE" || (keyword === "UPDATE" && own.length === 0)) {
    const others = references.filter(({ parent }) => isSame(parent));
    // If there are several candidate foreign keys, the schema alone does not show which one failed. Omit the
    // name rather than risk reporting the wrong key.
    const [only] = others.length === 1 ? others : [];
    return new MysqlFailure(1451, "23000", `Cannot delete or update a parent row: ${failed(database, only)}`);
  }
  const broken = own.length === 1 ? own[0] : await firstWithoutParent(node, database, own, write);
  return new MysqlFailure(1452, "23000", `Cannot add or update a child row: ${failed(database, broken)}`);
}

async function firstWithoutParent(
  node: Sql,
  database: string,
  references: readonly Reference[],
  write: ReferringWrite,
): Promise<Reference | undefined> {
  for (const reference of references) {
    const { from: [column, second], parent, to: [target] } = reference;
    if (column === undefined || second !== undefined || !target) continue;
    const value = write.valueOf(column);
    const isThere = value === undefined ||
      await hasValue(node, database, parent, target, value).catch(() => true);
    if (!isThere) return reference;
  }
  return undefined;
}

function failed(database: string, reference: Reference | undefined): string {
  if (reference === undefined) return "a foreign key constraint fails";
  const { child, name, from, parent, to } = reference;
  const list = (names: readonly string[]): string => names.map((each) => inBackticks(each)).join(", ");
  return `a foreign key constraint fails (${inBackticks(database)}.${inBackticks(child)}, CONSTRAINT ${
    inBackticks(name)
  } FOREIGN KEY (${list(from)}) REFERENCES ${inBackticks(parent)} (${list(to)}))`;
}
