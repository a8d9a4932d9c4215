import { useState } from "preact/hooks";
import type { DiffValue, RowDiff, TableDiff } from "../../client/mod.ts";
import { useFileNames } from "../mounts/file_names.ts";
import { type Cell, CutValue, toCellText } from "../grid/cell.ts";
import { formatCount, formatNumberOf } from "../parts/format.ts";
import { showError } from "../parts/messages.ts";

/** The row limits for successive clicks on "Show more". They are low because this table is not virtualized. */
const LIMITS = [200, 1_000];
const SIGNS = { added: "+", changed: "~", removed: "−" } as const;
const CHANGES = ["added", "changed", "removed"] as const;

interface DiffTableProps {
  readonly first: TableDiff;
  /** Reloads the diff with a higher limit. Resolves to undefined if the table no longer differs. */
  readonly load: (limit: number) => Promise<TableDiff | undefined>;
}

export function DiffTable({ first, load }: DiffTableProps) {
  const [{ shown, step }, setShown] = useState({ shown: first, step: 0 });
  const [isBusy, setIsBusy] = useState(false);
  const { table, columns, key, rows } = shown;
  const more = shown.added + shown.changed + shown.removed - rows.length;
  const limit = LIMITS[step];
  const showMore = async (limit: number) => {
    setIsBusy(true);
    try {
      setShown({
        shown: await load(limit) ?? { ...shown, added: 0, changed: 0, removed: 0, rows: [] },
        step: step + 1,
      });
    } catch (error) {
      showError(`Cannot show more rows of ${table}`, error);
    }
    setIsBusy(false);
  };
  return (
    <section aria-label={`Rows of ${table}`}>
      <header>
        <h2>
          <span class="quiet">rows of</span> {table}
        </h2>
        {CHANGES.filter((change) => shown[change] > 0).map((change) => (
          <span key={change} class={`count ${change}`}>{formatCount(shown[change])} {change}</span>
        ))}
      </header>
      {key.length > 0 ? null : (
        <p class="hint">
          The two versions have no key in common, so rows are matched by all their values.
        </p>
      )}
      <div class="scrolls">
        <table>
          <thead>
            <tr>
              <th>
                <span class="unseen">Change</span>
              </th>
              {columns.map((name, at) => (
                <th key={at} class={key.includes(at) ? "key" : undefined}>{name}</th>
              ))}
            </tr>
          </thead>
          <tbody>{rows.map((row, at) => <Row key={at} {...row} columns={columns} />)}</tbody>
        </table>
      </div>
      {more === 0 ? null : (
        <p class="quiet">
          {formatNumberOf(more, "more row")}. {limit === undefined
            ? (
              <>
                <code>walraft diff --all-rows</code> shows them all.
              </>
            )
            : (
              <button type="button" class="link" disabled={isBusy} onClick={() => showMore(limit)}>
                Show more
              </button>
            )}
        </p>
      )}
    </section>
  );
}

function Row({ change, before, after, differs, columns }: RowDiff & { readonly columns: readonly string[] }) {
  return (
    <tr class={change}>
      <th scope="row" title={change} aria-label={change}>{SIGNS[change]}</th>
      {(after ?? before ?? []).map((value, at) => (
        <td key={at}>
          {differs.includes(at)
            ? (
              <>
                <del>
                  <Value value={before?.[at] ?? null} column={columns[at]} />
                </del>{" "}
                <ins>
                  <Value value={value} column={columns[at]} />
                </ins>
              </>
            )
            : <Value value={value} column={columns[at]} />}
        </td>
      ))}
    </tr>
  );
}

function Value({ value, column }: { readonly value: DiffValue; readonly column: string | undefined }) {
  const cell = toCell(value);
  const { text, kind } = toCellText(useFileNames()?.(cell, column) ?? cell);
  return <span class={`value-${kind}`} title={text}>{text}</span>;
}

function toCell(value: DiffValue): Cell {
  if (typeof value === "number") return Number.isSafeInteger(value) ? BigInt(value) : value;
  if (typeof value !== "object" || value === null || value instanceof Uint8Array) return value;
  if ("real" in value) return value.real;
  return new CutValue(
    typeof value.begins === "string" ? "text" : "blob",
    value.bytes,
    value.begins,
    new Uint8Array(),
  );
}
