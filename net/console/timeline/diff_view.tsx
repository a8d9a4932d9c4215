import { messageOf } from "../../../core/base/thrown.ts";
import type { Database, DiffOptions, SchemaDiff } from "../../client/mod.ts";
import { changedLines } from "../../client/values/changed_lines.ts";
import { formatNumberOf } from "../parts/format.ts";
import { useLoaded } from "../parts/use_loaded.ts";
import { DiffTable } from "./diff_table.tsx";
import "./diff.css";

/** The maximum number of tables, and of schema changes, to display. More would slow the page down. */
const SHOWN_MAX = 50;
const LINE_CLASSES = { " ": undefined, "-": "removed", "+": "added" } as const;

interface DiffViewProps {
  readonly database: Database;
  /** The options must not change. To compare other states, render the view with a new key. */
  readonly options: DiffOptions;
}

export function DiffView({ database, options }: DiffViewProps) {
  const { value: diff, error } = useLoaded((signal) => database.diff({ ...options, signal }), [database]);
  if (error !== undefined) return <p role="alert">{messageOf(error)}</p>;
  if (diff === undefined) return <p class="quiet" role="status">Comparing…</p>;
  const { from, to, schema, tables } = diff;
  const corrupt = [...from.damagedFiles, ...to.damagedFiles];
  const hidden = [schema, tables].reduce((sum, { length }) => sum + Math.max(0, length - SHOWN_MAX), 0);
  return (
    <div class="diff">
      {corrupt.length === 0 ? null : (
        <p role="alert">
          Changes may be missing because archive files are corrupt or missing: {corrupt.join(", ")}
        </p>
      )}
      {schema.length + tables.length > 0 ? null : <p>No differences in the schema or the rows.</p>}
      {schema.slice(0, SHOWN_MAX).map((each) => <SchemaChange key={`${each.type} ${each.name}`} {...each} />)}
      {tables.slice(0, SHOWN_MAX).map((table) => (
        <DiffTable
          key={table.table}
          first={table}
          load={async (limit) => (await database.diff({ ...options, table: table.table, limit })).tables[0]}
        />
      ))}
      {hidden === 0 ? null : (
        <p class="quiet">
          {formatNumberOf(hidden, "more difference")}: <code>walraft diff</code> shows them all.
        </p>
      )}
    </div>
  );
}

function SchemaChange({ type, name, before, after }: SchemaDiff) {
  const change = before === null ? "added" : after === null ? "removed" : "changed";
  return (
    <section>
      <header>
        <h2>
          <span class="quiet">{type}</span> {name}
        </h2>
        <span class={`count ${change}`}>{change}</span>
      </header>
      <pre>
        {changedLines(before, after).map(([sign, line], at) => (
          <div key={at} class={LINE_CLASSES[sign]}>{sign} {line}</div>
        ))}
      </pre>
    </section>
  );
}
