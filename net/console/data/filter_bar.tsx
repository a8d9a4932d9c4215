import { useState } from "preact/hooks";
import { FILTER_OPERATORS, type FilterOperator, type RowFilter, takesText } from "./row_filter.ts";
import { affinityOf, type Table } from "./table_schema.ts";

interface FilterBarProps {
  readonly table: Table;
  readonly filters: readonly RowFilter[];
  readonly onFilters: (filters: readonly RowFilter[]) => void;
}

/** Shows the active filters and a form for adding one. */
export function FilterBar({ table, filters, onFilters }: FilterBarProps) {
  const [draft, setDraft] = useState<RowFilter>(() => emptyFilter(table));
  const change = (change: Partial<RowFilter>) => setDraft((before) => ({ ...before, ...change }));
  const without = (at: number) => filters.filter((_, i) => i !== at);
  return (
    <form
      class="filters"
      aria-label="Filter"
      onSubmit={(event) => {
        event.preventDefault();
        onFilters([...filters, draft]);
        change({ text: "" });
      }}
    >
      <select
        aria-label="Column"
        value={draft.column}
        onChange={(event) => {
          const column = event.currentTarget.value;
          change({ column, operator: likelyOperator(table, column) });
        }}
      >
        {table.columns.map(({ name }) => <option key={name} value={name}>{name}</option>)}
      </select>
      <select
        aria-label="Comparison"
        value={draft.operator}
        onChange={(event) => change({ operator: event.currentTarget.value as FilterOperator })}
      >
        {Object.entries(FILTER_OPERATORS).map(([name, text]) => (
          <option key={name} value={name}>{text}</option>
        ))}
      </select>
      {takesText(draft.operator)
        ? (
          <input
            aria-label="Value"
            placeholder="value"
            value={draft.text}
            onInput={(event) => change({ text: event.currentTarget.value })}
          />
        )
        : null}
      <button type="submit">Filter</button>
      {filters.map((filter, at) => (
        <FilterChip
          key={at}
          filter={filter}
          onChange={() => {
            setDraft(filter);
            onFilters(without(at));
          }}
          onRemove={() => onFilters(without(at))}
        />
      ))}
    </form>
  );
}

interface FilterChipProps {
  readonly filter: RowFilter;
  readonly onChange: () => void;
  readonly onRemove: () => void;
}

function FilterChip({ filter: { column, operator, text }, onChange, onRemove }: FilterChipProps) {
  return (
    <span class="filter">
      <button type="button" class="bare" title="Edit filter" onClick={onChange}>
        {column} {FILTER_OPERATORS[operator]}{" "}
        {takesText(operator) ? <strong>{text === "" ? "empty text" : text}</strong> : null}
      </button>
      <button type="button" class="bare" aria-label={`Remove filter on ${column}`} onClick={onRemove}>
        ×
      </button>
    </span>
  );
}

function emptyFilter(table: Table): RowFilter {
  const column = table.columns.find(({ type }) => affinityOf(type) === "text") ?? table.columns[0];
  const name = column?.name ?? "";
  return { column: name, operator: likelyOperator(table, name), text: "" };
}

function likelyOperator(table: Table, column: string): FilterOperator {
  const type = table.columns.find(({ name }) => name === column)?.type ?? "";
  return affinityOf(type) === "text" ? "contains" : "equals";
}
