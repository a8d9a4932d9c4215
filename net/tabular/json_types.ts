/** Infers a column's type from the values of one key across a JSON file. */
import { fitsReal, SQLITE_NUMBER } from "./cell_shape.ts";
import type { ColumnType, Place } from "./tabular_types.ts";

const EXAMPLES_MAX = 3;
const EXAMPLE_LENGTH_MAX = 40;

type Kind = "integer" | "long" | "real" | "blob" | "text";

/** @param literal a value as produced by `json_rows.ts` */
function kindOf(literal: string): Kind {
  const code = literal.charCodeAt(0);
  if (code === 34) return "text";
  if (code === 120) return "blob";
  if (literal === "true" || literal === "false") return "integer";
  if (!/^-?\d+$/.test(literal)) return "real";
  return Number.isSafeInteger(Number(literal)) ? "integer" : "long";
}

export class JsonProfile {
  readonly examples: string[] = [];
  /** The number of values that are not null. */
  count = 0;
  /** The first value of each kind. */
  readonly first = new Map<Kind, Place>();
  /** The first number that a REAL cannot hold. */
  rounded: Place | undefined;
  /** The first string, such as "0049", whose text would change if it were stored in a numeric column. */
  coerced: Place | undefined;

  add(literal: string | null, line: number): void {
    if (literal === null) return;
    this.count++;
    const kind = kindOf(literal);
    if (!this.first.has(kind)) this.first.set(kind, { line, value: exampleOf(literal) });
    if (this.examples.length < EXAMPLES_MAX) this.examples.push(exampleOf(literal));
    if (kind === "real" && this.rounded === undefined && !/^-?1e999$/.test(literal) && !fitsReal(literal)) {
      this.rounded = { line, value: exampleOf(literal) };
    }
    if (kind === "text" && this.coerced === undefined) {
      const text = literal.slice(1, -1).trim();
      if (SQLITE_NUMBER.test(text) && String(Number(text)) !== text) {
        this.coerced = { line, value: exampleOf(literal) };
      }
    }
  }

  decide(): { readonly type: ColumnType; readonly why: string } {
    const kinds = [...this.first.keys()];
    const all = (...allowed: readonly Kind[]) => kinds.every((kind) => allowed.includes(kind));
    if (kinds.length === 0) return { type: "any", why: "it has no values" };
    if (all("integer", "long")) return { type: "integer", why: "all values are whole numbers" };
    if (all("integer", "real")) return { type: "real", why: "all values are numbers" };
    if (all("text")) return { type: "text", why: "all values are strings, arrays or objects" };
    if (all("blob")) return { type: "blob", why: "all values are blobs" };
    return { type: "any", why: `there are values of several kinds: ${kinds.join(", ")}` };
  }
}

function exampleOf(literal: string): string {
  const text = literal.startsWith('"') ? JSON.parse(literal) as string : literal;
  return text.length <= EXAMPLE_LENGTH_MAX ? text : `${text.slice(0, EXAMPLE_LENGTH_MAX)}…`;
}
