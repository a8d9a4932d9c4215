/** The part of the URL after the database name, such as `city/sort/name/up/where/country/equals/NO`. */
import { FILTER_OPERATORS, type FilterOperator, type RowFilter } from "./row_filter.ts";
import type { RowChoice } from "./table_reader.ts";
import type { Table } from "./table_schema.ts";

export interface TablePlace extends RowChoice {
  /** Undefined for the overview of all tables. */
  readonly table: string | undefined;
  readonly part: "rows" | "schema";
}

/** Ignores unknown segments, so that bookmarks from other versions keep working. */
export function toTablePlace([table, ...settings]: readonly string[]): TablePlace {
  const filters: RowFilter[] = [];
  let sort: RowChoice["sort"];
  let part: TablePlace["part"] = "rows";
  for (let at = 0; at < settings.length;) {
    const [name, column = "", how = "", text = ""] = settings.slice(at, at + 4);
    if (name === "schema") {
      part = "schema";
      at += 1;
    } else if (name === "sort") {
      sort = { column, isDescending: how === "down" };
      at += 3;
    } else if (name === "where") {
      if (how in FILTER_OPERATORS) filters.push({ column, operator: how as FilterOperator, text });
      at += 4;
    } else {
      at += 1;
    }
  }
  return { table: table === "" ? undefined : table, part, sort, filters };
}

/** Keeps only the filters and the sort order whose columns the table has. As in SQLite, case is ignored. */
export function withinColumns(place: TablePlace, { columns }: Table): TablePlace {
  const resolve = <T extends { readonly column: string }>(setting: T): T[] => {
    const found = columns.find(({ name }) => name === setting.column) ??
      columns.find(({ name }) => name.toLowerCase() === setting.column.toLowerCase());
    return found === undefined ? [] : [{ ...setting, column: found.name }];
  };
  return { ...place, sort: place.sort && resolve(place.sort)[0], filters: place.filters.flatMap(resolve) };
}

export function fromTablePlace({ table, part, sort, filters }: TablePlace): string[] {
  if (table === undefined) return [];
  return [
    table,
    ...(part === "schema" ? ["schema"] : []),
    ...(sort === undefined ? [] : ["sort", sort.column, sort.isDescending ? "down" : "up"]),
    ...filters.flatMap(({ column, operator, text }) => ["where", column, operator, text]),
  ];
}
