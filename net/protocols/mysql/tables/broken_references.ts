/** Builds MySQL's error messages for foreign key violations. SQLite does not report which foreign key failed. */
import { MysqlFailure } from "../failure.ts";
import { hasParent } from "../sql/forms/key_lookups.ts";
import { inBackticks } from "../sql/literals.ts";
import type { RowWrite } from "../sql/row_write.ts";
import type { ForeignKey } from "../sql/table_facts.ts";
import { selectNewRows } from "./new_rows.ts";
import type { WritePlace } from "./row_writes.ts";
import { type Reference, referencesOf } from "./table_columns.ts";

/** @param isRestricted whether a RESTRICT action failed, which only a change to a parent row can cause */
export async function brokenReference(
  write: RowWrite,
  place: WritePlace,
  isRestricted: boolean,
): Promise<MysqlFailure> {
  const { verb, table: facts, newRows } = write;
  const { node, database } = place;
  const table = facts.columns[0]?.table ?? "";
  const references = await referencesOf(node, database, table).catch(() => []);
  const own = verb === "DELETE" || isRestricted
    ? []
    : facts.references.filter(({ columns }) =>
      verb === "INSERT" || columns.some((column) => newRows?.values.has(column))
    );
  const others = references.filter(({ parent }) => parent.toLowerCase() === table.toLowerCase());
  const isCertain = own.length === 1 && (others.length === 0 || write.isUpsert === true);
  const orphaned = isCertain ? own[0] : await firstWithoutParent(write, own, place);
  const isParent = isRestricted || own.length === 0 && (verb !== "INSERT" || others.length > 0) ||
    others.length > 0 && write.isUpsert !== true;
  if (orphaned === undefined && isParent) {
    // If there are several candidate foreign keys, the schema alone does not show which one failed. Omit the
    // name rather than risk reporting the wrong key.
    const [only] = others.length === 1 ? others : [];
    return new MysqlFailure(1451, "23000", `Cannot delete or update a parent row: ${failed(database, only)}`);
  }
  const broken = references.find(({ child, id }) => child === table && id === orphaned?.id);
  return new MysqlFailure(1452, "23000", `Cannot add or update a child row: ${failed(database, broken)}`);
}

async function firstWithoutParent(
  { newRows }: RowWrite,
  references: readonly ForeignKey[],
  place: WritePlace,
): Promise<ForeignKey | undefined> {
  if (newRows === undefined) return undefined;
  for (const reference of references) {
    const { columns } = reference;
    const test = hasParent(
      reference,
      (column) => ({ sql: `c${columns.indexOf(column)}`, type: column.type }),
    );
    const found = await selectNewRows(
      place,
      newRows,
      columns,
      (rows) => `SELECT 1 FROM ${rows} WHERE NOT ${test}`,
    );
    if (found?.length === 1) return reference;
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
