import { nameColumns } from "../../tabular/csv_layout.ts";
import {
  CHOSEN,
  type ColumnPlan,
  type ColumnType,
  type Inspection,
  type ReadOptions,
  withResponse,
} from "../../tabular/tabular_types.ts";
import { withoutFlags } from "./without_flags.ts";

interface ImportPlanProps {
  readonly plan: Inspection;
  /** Whether the table is new, in which case its columns can be renamed. */
  readonly isNew: boolean;
  readonly onResponse: (response: ReadOptions) => void;
  readonly onPlan: (plan: Inspection) => void;
}

const TYPES: readonly ColumnType[] = ["text", "integer", "real", "date", "blob", "any"];

/** Shows the detected columns and asks the user to resolve any ambiguities. */
export function ImportPlan({ plan, isNew, onResponse, onPlan }: ImportPlanProps) {
  const change = (column: ColumnPlan, change: Partial<ColumnPlan>) =>
    onPlan({ ...plan, columns: plan.columns.map((each) => each === column ? { ...each, ...change } : each) });
  const chooseType = (column: ColumnPlan, type: ColumnType) => {
    if (isNew) return change(column, { type, why: CHOSEN });
    const name = nameColumns(plan.layout.names, plan.layout.names.length)[column.position] ?? column.name;
    onResponse({ types: { ...plan.options.types, [name]: type } });
  };
  return (
    <>
      {plan.questions.map(({ option, text, choices }) => (
        <fieldset key={text}>
          <legend>{text}</legend>
          {choices.map(({ value, meaning }) => (
            <button
              key={value}
              type="button"
              onClick={() => onResponse(withResponse({ types: plan.options.types ?? {} }, option, value))}
            >
              {meaning}
            </button>
          ))}
        </fieldset>
      ))}
      {plan.notes.map((note) => <p key={note} class="quiet">{withoutFlags(note)}</p>)}
      <div class="import-columns">
        <table>
          <thead>
            <tr>
              <th>Column</th>
              <th>Type</th>
              <th>Values</th>
            </tr>
          </thead>
          <tbody>
            {plan.columns.map((column) => (
              <tr key={column.position}>
                <td>
                  {isNew
                    ? (
                      <input
                        aria-label={`Name of column ${column.position + 1}`}
                        value={column.name}
                        onChange={(event) => change(column, { name: event.currentTarget.value })}
                      />
                    )
                    : column.name}
                </td>
                <td title={column.why}>
                  <select
                    aria-label={`Type of ${column.name}`}
                    value={column.type}
                    onChange={(event) => chooseType(column, event.currentTarget.value as ColumnType)}
                  >
                    {TYPES.map((type) => <option key={type} value={type}>{type}</option>)}
                  </select>
                </td>
                <td class="quiet">{column.examples.join(", ")}</td>
              </tr>
            ))}
          </tbody>
        </table>
      </div>
    </>
  );
}
