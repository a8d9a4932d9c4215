import { type MysqlType, scaleOf } from "../values/types.ts";
import { hasAnyForm } from "./expressions/date_forms.ts";
import type { SourceColumn } from "./expressions/scope.ts";
import type { Column } from "./table_facts.ts";
import { plainName, toText } from "./literals.ts";

/** A table in a query's FROM clause. */
export interface TableAlias {
  /** The lowercase table name, or empty for a subquery. */
  readonly table: string;
  /** The name by which the query refers to the table. */
  readonly alias: string;
}

/** The table aliases of a query. SQLite reports only the real table of each result column. */
export interface QueryTables {
  readonly aliases: readonly TableAlias[];
  /**
   * The qualifier of each result column, or an empty string for an expression. The list is empty if the query
   * uses `*`.
   */
  readonly written: readonly (string | undefined)[];
  /** The declared types of the computed result columns, separated by `|`. It is empty if SQLite knows all types. */
  readonly types: string;
  /** Whether the query is a UNION or similar, whose columns belong to no table. */
  readonly isCombined: boolean;
}

/** Collects `QueryTables` while a query is translated. */
export class QueryTablesReader implements QueryTables {
  readonly aliases: TableAlias[] = [];
  written: (string | undefined)[] = [];
  types = "";
  #isWhole = false;
  isCombined = false;

  /** @param name the table name, or empty for a subquery */
  table(name: string, alias: string | undefined): void {
    const table = textOf(name);
    this.aliases.push({ table: table.toLowerCase(), alias: alias === undefined ? table : textOf(alias) });
  }

  /**
   * Records the result columns. Only the first SELECT determines them.
   * @param qualifiers the table qualifier of each column, or an empty string for an expression
   */
  columns(qualifiers: readonly (string | undefined)[], hasStar: boolean): void {
    if (this.#isWhole) return;
    this.#isWhole = true;
    if (hasStar || !qualifiers.some((name) => name !== undefined)) return;
    this.written = qualifiers.map((name) => name === undefined ? undefined : textOf(name));
  }

  /**
   * Records the result types. SQLite reports types only for table columns, but clients need a type for every
   * column.
   */
  resultTypes(columns: readonly SourceColumn[] = []): void {
    const types = columns.map(({ type, column }) =>
      column === undefined || hasAnyForm(type) ? declaredName(type) : scaledName(column)
    );
    this.types = types.some((type) => type !== "") ? types.join("|") : "";
  }
}

/** Returns a column's type if its values are printed with a fixed scale. wa-sqlite reports no declared types. */
function scaledName({ type }: Column): string {
  if (type.kind === "decimal") return `decimal(${type.precision ?? 65},${type.scale})`;
  return scaleOf(type) > 0 ? declaredName(type) : "";
}

function declaredName(type: MysqlType): string {
  switch (type.kind) {
    case "decimal":
      return `decimal(65,${type.scale})`;
    case "datetime":
    case "time":
      return `${type.kind}(${scaleOf(type)})`;
    case "integer":
      return "bigint";
    case "binary":
      return "blob";
    case "unknown":
    case "null":
      return "";
    default:
      return type.kind;
  }
}

function textOf(name: string): string {
  const plain = plainName(name);
  return toText(plain) ?? plain;
}
