import { useState } from "preact/hooks";
import { toHash } from "../place.ts";
import type { TableName } from "./table_schema.ts";

interface TableListProps {
  readonly database: string | undefined;
  readonly tables: readonly TableName[];
  readonly current: string | undefined;
}

/** The search field appears once there are this many tables. */
const SEARCHED_FROM = 15;

const KINDS = { table: "", view: "view", virtual: "virtual", shadow: "" } as const;

/** Lists a database's tables and views, except shadow tables. */
export function TableList({ database, tables, current }: TableListProps) {
  const { found, field } = useTableSearch(tables, current);
  return (
    <nav class="table-list" aria-label="Tables">
      <a class="all" href={toHash({ view: "data", database, rest: [] })}>‹ All tables</a>
      {field}
      <ul>
        {found.map(({ name, kind }) => (
          <li key={name}>
            <a
              href={toHash({ view: "data", database, rest: [name] })}
              aria-current={name === current ? "page" : undefined}
              title={name}
            >
              <span>{name}</span>
              <small>{KINDS[kind]}</small>
            </a>
          </li>
        ))}
      </ul>
    </nav>
  );
}

/** Returns a search field and the tables that match it. The field is null if there are only a few tables. */
export function useTableSearch(tables: readonly TableName[], current?: string) {
  const [search, setSearch] = useState("");
  const offered = tables.filter(({ kind, name }) => kind !== "shadow" || name === current);
  const field = offered.length < SEARCHED_FROM ? null : (
    <input
      type="search"
      aria-label="Find a table"
      placeholder="Find a table"
      value={search}
      onInput={(event) => setSearch(event.currentTarget.value)}
    />
  );
  return { found: offered.filter(({ name }) => name.toLowerCase().includes(search.toLowerCase())), field };
}
