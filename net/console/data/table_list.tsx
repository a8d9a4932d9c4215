import { useState } from "preact/hooks";
import { toHash } from "../place.ts";
import type { TableName } from "./table_schema.ts";

interface TableListProps {
  readonly database: string | undefined;
  readonly tables: readonly TableName[];
  readonly current: string | undefined;
}

/** With more tables one has to search. */
const SEARCHED_FROM = 15;

const KINDS = { table: "", view: "view", virtual: "virtual", shadow: "" } as const;

/** The tables and views of a database; what belongs to a virtual table is left out. */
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

/** The tables whose names fit what is typed in the field; without it there are so few that all are shown. */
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
