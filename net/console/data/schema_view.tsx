import { messageOf } from "../../../core/base/thrown.ts";
import { useLoaded } from "../parts/use_loaded.ts";
import { toHash } from "../place.ts";
import { readTableParts, type TableParts } from "./schema_reader.ts";
import { readerOf } from "./table_reader.ts";
import type { Table } from "./table_schema.ts";
import type { TableViewProps } from "./table_view.tsx";

export function SchemaView({ database, asOf, table }: TableViewProps) {
  const parts = useLoaded((signal) => readTableParts(readerOf(database, asOf, signal), table.name), [
    database,
    asOf,
    table,
  ]);
  const linkTo = (name: string) => (
    <a href={toHash({ view: "data", database: database.name, rest: [name] })}>{name}</a>
  );
  return (
    <div class="schema">
      {parts.error === undefined
        ? null
        : <p role="alert">Cannot read the schema: {messageOf(parts.error)}</p>}
      <Columns table={table} linkTo={linkTo} />
      {parts.value === undefined ? null : <Parts table={table} parts={parts.value} linkTo={linkTo} />}
    </div>
  );
}

interface ColumnsProps {
  readonly table: Table;
  readonly linkTo: (table: string) => preact.JSX.Element;
}

function Columns({ table, linkTo }: ColumnsProps) {
  return (
    <div class="wide-table">
      <table>
        <thead>
          <tr>
            <th>Column</th>
            <th>Type</th>
            <th>Constraints</th>
            <th>Default</th>
            <th>References</th>
          </tr>
        </thead>
        <tbody>
          {table.columns.map((column) => (
            <tr key={column.name}>
              <td>{column.name}</td>
              <td>{column.type || <span class="quiet">any</span>}</td>
              <td>
                {[
                  column.keyPosition > 0 ? "primary key" : "",
                  column.isNotNull ? "not null" : "",
                  column.isGenerated ? "generated" : "",
                ].filter((rule) => rule !== "").join(", ")}
              </td>
              <td>{column.defaultValue === null ? null : <code>{column.defaultValue}</code>}</td>
              <td>
                {table.foreignKeys.filter(({ columns }) => columns.includes(column.name)).map((key, i) => (
                  <span key={i}>
                    {linkTo(key.table)} <span class="quiet">{key.toColumns.join(", ")}</span>
                  </span>
                ))}
              </td>
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}

function Parts({ table, parts, linkTo }: { readonly parts: TableParts } & ColumnsProps) {
  const { indexes, referrers, triggers, statements } = parts;
  const strict = table.foreignKeys.filter(({ onDelete, onUpdate }) =>
    `${onDelete}${onUpdate}` !== "NO ACTIONNO ACTION"
  );
  return (
    <dl>
      {indexes.length === 0 ? null : (
        <>
          <dt>Indexes</dt>
          {indexes.map(({ name, isUnique, isPartial, columns }) => (
            <dd key={name}>
              {name}{" "}
              <span class="quiet">
                ({columns.map((column) => column ?? "expression").join(", ")}){isUnique ? " unique" : ""}
                {isPartial ? " partial" : ""}
              </span>
            </dd>
          ))}
        </>
      )}
      {strict.length === 0 ? null : (
        <>
          <dt>Foreign key actions</dt>
          {strict.map(({ columns, table, onDelete, onUpdate }, i) => (
            <dd key={i}>
              {columns.join(", ")} → {linkTo(table)}{" "}
              <span class="quiet">
                on delete {onDelete.toLowerCase()}, on update {onUpdate.toLowerCase()}
              </span>
            </dd>
          ))}
        </>
      )}
      {referrers.length === 0 ? null : (
        <>
          <dt>Referenced by</dt>
          {referrers.map((name) => <dd key={name}>{linkTo(name)}</dd>)}
        </>
      )}
      {triggers.length === 0 ? null : (
        <>
          <dt>Triggers</dt>
          {triggers.map((name) => <dd key={name}>{name}</dd>)}
        </>
      )}
      <dt>SQL</dt>
      <dd>
        <pre>{statements.join("\n\n")}</pre>
      </dd>
    </dl>
  );
}
