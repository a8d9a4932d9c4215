import type { ColumnType, Inspection } from "../../tabular/tabular_types.ts";
import type { ImportChoices } from "./use_import_plan.ts";
import { withoutFlags } from "./without_flags.ts";

interface ImportPlanProps extends Pick<ImportChoices, "hasHeader" | "respond" | "rename" | "setType"> {
  readonly plan: Inspection;
  /** Whether the table is new, in which case its columns can be renamed. */
  readonly isNew: boolean;
}

const TYPES: readonly ColumnType[] = ["text", "integer", "real", "date", "blob", "any"];

/** Shows the detected columns and asks the user to resolve any ambiguities. */
export function ImportPlan({ plan, isNew, hasHeader, respond, rename, setType }: ImportPlanProps) {
  return (
    <>
      {plan.questions.map(({ option, text, choices }) => (
        <fieldset key={text}>
          <legend>{text}</legend>
          {choices.map(({ value, meaning }) => (
            <button
              key={value}
              type="button"
              onClick={() => respond(option, value)}
            >
              {meaning}
            </button>
          ))}
        </fieldset>
      ))}
      {hasHeader === undefined || plan.questions.some(({ option }) => option === "header") ? null : (
        <label>
          <input type="checkbox" checked={hasHeader} onChange={() => respond("header", String(!hasHeader))} />
          {" "}
          The first row contains the column names
        </label>
      )}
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
                        required
                        onInput={(event) => rename(column.position, event.currentTarget.value)}
                      />
                    )
                    : column.name}
                </td>
                <td title={column.why}>
                  <select
                    aria-label={`Type of ${column.name}`}
                    value={column.type}
                    onChange={(event) => setType(column.position, event.currentTarget.value as ColumnType)}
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
