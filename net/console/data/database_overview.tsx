import { useEffect, useMemo, useState } from "preact/hooks";
import { messageOf } from "../../../core/base/thrown.ts";
import type { AsOf, Client, DatabaseTraffic } from "../../client/mod.ts";
import { ImportDialog } from "../files/import_dialog.tsx";
import { formatBytes } from "../../common/format_bytes.ts";
import { formatNumberOf, formatRate } from "../parts/format.ts";
import { type Loaded, useLoaded } from "../parts/use_loaded.ts";
import { go, toHash } from "../place.ts";
import { countWords } from "./page_steps.ts";
import { useTableSearch } from "./table_list.tsx";
import { countQuickly, readerOf, readTable, type RowCount } from "./table_reader.ts";
import type { TableName } from "./table_schema.ts";

interface DatabaseOverviewProps {
  readonly client: Client;
  readonly database: string | undefined;
  readonly asOf: AsOf | undefined;
  readonly tables: Loaded<readonly TableName[]>;
  readonly mayCreate: boolean;
}

/** Listing more databases would slow the page down. */
const SHOWN_MAX = 1_000;

/** Lists the selected database's tables and all databases. */
export function DatabaseOverview({ client, database, asOf, tables, mayCreate }: DatabaseOverviewProps) {
  const target = database ?? "main";
  const [isImporting, setIsImporting] = useState(false);
  const databases = useLoaded((signal) => client.databases({ signal, limit: SHOWN_MAX + 1 }), [client]);
  const traffic = useTraffic(client);
  return (
    <div class="overview">
      <section>
        <h1>{database ?? "No database yet"}</h1>
        <TableCards {...{ client, database, asOf, tables }} />
        {mayCreate
          ? <button type="button" onClick={() => setIsImporting(true)}>New table from a file…</button>
          : null}
        {isImporting
          ? (
            <ImportDialog
              database={client.database(target)}
              table={undefined}
              onDone={(table) => go({ view: "data", database: target, rest: [table] })}
              onClose={() => setIsImporting(false)}
            />
          )
          : null}
      </section>
      <section>
        <h2>Databases</h2>
        {databases.error === undefined
          ? null
          : <p role="alert">Cannot list the databases: {messageOf(databases.error)}</p>}
        <table class="databases">
          <thead>
            <tr>
              <th>Name</th>
              <th class="number">Size</th>
              <th class="number">Reads/s</th>
              <th class="number">Writes/s</th>
            </tr>
          </thead>
          <tbody>
            {databases.value?.slice(0, SHOWN_MAX).map(({ name, bytes }) => (
              <tr key={name}>
                <td>
                  <a
                    href={toHash({ view: "data", database: name, rest: [] })}
                    aria-current={name === database ? "page" : undefined}
                  >
                    {name}
                  </a>
                </td>
                <td class="number">{formatBytes(bytes)}</td>
                {[traffic?.get(name)?.reads, traffic?.get(name)?.writes].map((rate, i) => (
                  <td key={i} class="number">{traffic && formatRate(rate ?? 0)}</td>
                ))}
              </tr>
            ))}
          </tbody>
        </table>
        {(databases.value?.length ?? 0) > SHOWN_MAX
          ? <p>Showing the first {SHOWN_MAX}. Use the database picker to find others.</p>
          : null}
      </section>
    </div>
  );
}

const TRAFFIC_MS = 5_000;

/** Returns traffic by database name, omitting idle databases. Undefined until it has loaded. */
function useTraffic(client: Client): ReadonlyMap<string, DatabaseTraffic> | undefined {
  const { value, reload } = useLoaded((signal) => client.traffic({ signal }), [client]);
  useEffect(() => {
    const timer = setInterval(reload, TRAFFIC_MS);
    return () => clearInterval(timer);
  }, [reload]);
  return useMemo(() => value && new Map(value.databases.map((each) => [each.name, each])), [value]);
}

type TableCardsProps = Omit<DatabaseOverviewProps, "mayCreate">;

/** Each count takes several requests, so only the first tables that match the search are counted. */
const COUNTED_TABLES_MAX = 100;

/** Counts the rows of ordinary tables, one table at a time. Counting a view could take arbitrarily long. */
function useRowCounts({ client, database = "main", asOf }: TableCardsProps, tables: readonly TableName[]) {
  const counts = useMemo(() => new Map<string, RowCount>(), [client, database, asOf]);
  const [, setSize] = useState(0);
  const names = tables.filter(({ kind }) => kind === "table").slice(0, COUNTED_TABLES_MAX).map(({ name }) =>
    name
  );
  useLoaded(async (signal) => {
    const read = readerOf(client.database(database), asOf, signal);
    for (const name of names.filter((name) => !counts.has(name))) {
      const table = await readTable(read, name);
      if (table !== undefined) setSize(counts.set(name, await countQuickly(read, table)).size);
    }
  }, [counts, JSON.stringify(names)]);
  return counts;
}

function rowsText(count: RowCount | undefined): string {
  return count === undefined ? "" : `${countWords(count)} ${count.count === 1 ? "row" : "rows"}`;
}

function TableCards(props: TableCardsProps) {
  const { database, tables } = props;
  const { found, field } = useTableSearch(tables.value ?? []);
  const counts = useRowCounts(props, found);
  if (tables.error !== undefined) {
    return <p role="alert">Cannot list the tables: {messageOf(tables.error)}</p>;
  }
  if (tables.value === undefined) return <p class="quiet">Loading…</p>;
  if (tables.value.length === 0) {
    return (
      <p class="quiet">
        No tables yet. Create one in the <a href={toHash({ view: "sql", database, rest: [] })}>SQL view</a>.
      </p>
    );
  }
  return (
    <>
      <p class="quiet">{formatNumberOf(found.length, "table")}</p>
      {field}
      <ul class="cards">
        {found.map(({ name, kind }) => (
          <li key={name}>
            <a href={toHash({ view: "data", database, rest: [name] })}>
              <span>{name}</span>
              <small>{kind === "table" ? rowsText(counts.get(name)) : kind}</small>
            </a>
          </li>
        ))}
      </ul>
    </>
  );
}
