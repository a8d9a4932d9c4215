import { useState } from "preact/hooks";
import { messageOf } from "../../../core/base/thrown.ts";
import { isDeliberate } from "../../../core/base/failures/deliberate_errors.ts";
import { type RecentStatement, type StatementIdentity, type Statistics } from "../../client/mod.ts";
import { formatCount, formatDuration } from "../parts/format.ts";
import type { Loaded } from "../parts/use_loaded.ts";
import { go, toHash, usePlace } from "../place.ts";
import type { ViewProps } from "../session.ts";
import { StatementDialog } from "./statement_dialog.tsx";
import { RecentList, StatementTable } from "./statement_lists.tsx";
import {
  keyOf,
  ONE_DATABASE,
  type Period,
  statementsLink,
  useStatistics,
  withoutInternal,
} from "./use_statistics.ts";
import "./statements.css";

interface Filter {
  readonly period: Period;
  readonly showsInternal: boolean;
}

const DEFAULT_FILTER: Filter = { period: "recent", showsInternal: false };
const RECENT = "in the last 5–10 minutes";
const SUMMARY_ROWS = 3;
const DATABASES_MAX = 8;

/** Shows the cluster's statement statistics, for all databases or for the selected one. */
export function StatementsView(props: ViewProps) {
  const { database } = props;
  const [filter, setFilter] = useState(DEFAULT_FILTER);
  const only = usePlace().rest[0] === ONE_DATABASE ? database : undefined;
  return (
    <div class="statements">
      <header>
        <h1>Statements</h1>
        <select
          aria-label="Scope"
          value={only === undefined ? "all" : ONE_DATABASE}
          onChange={({ currentTarget }) => go({ view: "statements", database, rest: [currentTarget.value] })}
        >
          <option value="all">in all databases</option>
          {database === undefined ? null : <option value={ONE_DATABASE}>in {database}</option>}
        </select>
        <select
          aria-label="Period"
          value={filter.period}
          onChange={({ currentTarget }) => setFilter({ ...filter, period: currentTarget.value as Period })}
        >
          <option value="recent">{RECENT}</option>
          <option value="all">since each node started</option>
        </select>
        <label>
          <input
            type="checkbox"
            checked={filter.showsInternal}
            onChange={({ currentTarget }) => setFilter({ ...filter, showsInternal: currentTarget.checked })}
          />{" "}
          Show internal statements
        </label>
        <p class="quiet">
          {only === undefined ? "Covers the busiest databases. " : ""}A procedure's figures include its
          statements.
        </p>
      </header>
      <Panels key={only} {...props} database={only} filter={filter} />
    </div>
  );
}

function Panels(props: ViewProps & { readonly filter: Filter }) {
  const { statistics, notes, onSelect } = useSelectable(props, props.database, props.filter);
  return (
    <>
      {notes}
      {statistics === undefined ? null : (
        <div class="statement-panels">
          <div class="statement-ranking">
            <StatementTable {...props} statements={statistics.statements} onSelect={onSelect} />
          </div>
          <aside>
            {statistics.databases.length > 1 ? <DatabaseTotals {...statistics} /> : null}
            <RecentList title="Recent errors" runs={statistics.failed} onSelect={onSelect} />
            <RecentList title="Recent slow statements" runs={statistics.slow} onSelect={onSelect} />
          </aside>
        </div>
      )}
    </>
  );
}

/** The Cluster view's excerpt: the most expensive statements and the latest errors. */
export function StatementSummary(props: ViewProps) {
  const { statistics, notes, onSelect } = useSelectable(props, undefined, DEFAULT_FILTER);
  return (
    <div class="statement-panels">
      <section>
        <h2>
          Top statements {RECENT}{" "}
          <a href={toHash({ view: "statements", database: props.database, rest: [] })}>Show all</a>
        </h2>
        {notes}
        {statistics && (
          <StatementTable
            {...props}
            statements={statistics.statements}
            countMax={SUMMARY_ROWS}
            onSelect={onSelect}
          />
        )}
      </section>
      {statistics && (
        <RecentList
          title="Recent unexpected errors"
          runs={statistics.failed.filter(isUnexpected)}
          countMax={SUMMARY_ROWS}
          onSelect={onSelect}
        />
      )}
    </div>
  );
}

/** A procedure either handles the error of one of its statements, or fails and is listed itself. */
function isUnexpected({ kind, procedure, error }: RecentStatement): boolean {
  return error !== null && !isDeliberate(error) && (kind === "procedure" || procedure === null);
}

/** Polls the statistics. `notes` holds the loading problems and the dialog for the selected statement. */
function useSelectable(props: ViewProps, database: string | undefined, { period, showsInternal }: Filter) {
  const loaded = useStatistics(props.client, database, period);
  const [selected, onSelect] = useState<StatementIdentity>();
  const notes = (
    <>
      <Problems {...loaded} />
      {selected && <StatementDialog key={keyOf(selected)} {...props} {...{ selected, period, onSelect }} />}
    </>
  );
  return {
    statistics: loaded.value && !showsInternal ? withoutInternal(loaded.value) : loaded.value,
    notes,
    onSelect,
  };
}

function Problems({ value, error }: Loaded<Statistics>) {
  if (error !== undefined) return <p role="alert">Cannot load the statistics: {messageOf(error)}</p>;
  if (value === undefined) return <p class="quiet">Loading…</p>;
  if (value.silentMembers.length === 0) return null;
  const nodes = value.silentMembers.map((id) => `node ${id}`).join(", ");
  return <p class="warning">These figures omit {nodes} (no response).</p>;
}

function DatabaseTotals({ databases }: Statistics) {
  return (
    <table aria-label="Top databases">
      <thead>
        <tr>
          <th scope="col">Database</th>
          {["Total time", "Calls", "Errors"].map((name) => (
            <th key={name} scope="col" class="number">{name}</th>
          ))}
        </tr>
      </thead>
      <tbody>
        {databases.slice(0, DATABASES_MAX).map(({ name, totalMs, calls, errors }) => (
          <tr key={name}>
            <td>
              <a href={statementsLink(name)}>{name}</a>
            </td>
            <td class="number">{formatDuration(totalMs)}</td>
            <td class="number">{formatCount(calls)}</td>
            <td class={errors > 0 ? "number failure" : "number"}>{formatCount(errors)}</td>
          </tr>
        ))}
      </tbody>
    </table>
  );
}
