/** Decides how each column of a file is stored in a new or existing table. */
import { DATES, SHAPE, SQLITE_NUMBER } from "./cell_shape.ts";
import { ColumnProfile, decideTypes, type Decision, place, quoted, typeOption } from "./column_types.ts";
import { type CsvLayout, nameColumns, renamingNotes } from "./csv_layout.ts";
import type { Row } from "./csv_scanner.ts";
import { JsonProfile } from "./json_types.ts";
import {
  CHOSEN,
  type ColumnPlan,
  type ColumnType,
  type Place,
  type Question,
  type ReadOptions,
  type TargetColumn,
} from "./tabular_types.ts";
import { TargetCells } from "./target_cells.ts";
import { convertsNothing, findColumn, requiresNumbers } from "./target_table.ts";

/** A REAL preserves every number with at most this many digits. */
const EXACT_DIGITS_MAX = 15;

interface ColumnsResult {
  readonly columns: readonly ColumnPlan[];
  readonly questions: readonly Question[];
  readonly notes: readonly string[];
  /** Why the file cannot be loaded. */
  readonly problem: string | undefined;
}

/** Collects facts about the columns while the file is read. */
export interface ColumnSurvey {
  add(row: Readonly<Row>, line: number): void;
  conclude(names: readonly string[], rowCount: number): ColumnsResult;
}

/**
 * Returns the table column that corresponds to the file's column `name`. Returns undefined if the table does
 * not exist.
 */
function targetOf(name: string, { target, renamed }: ReadOptions): TargetColumn | undefined {
  return target === undefined ? undefined : findColumn(target, renamed?.get(name) ?? name);
}

const chosenType = ({ types = {} }: ReadOptions, name: string): ColumnType | undefined =>
  Object.hasOwn(types, name) ? types[name] : undefined;

/** Collects the notes and the first problem of one file. */
class Findings {
  readonly notes: string[] = [];
  problem: string | undefined;
  readonly #options: ReadOptions;

  constructor(options: ReadOptions) {
    this.#options = options;
  }

  note(name: string, text: string): void {
    this.notes.push(`column ${quoted(name)}: ${text}`);
  }

  rejectText({ name, kind }: TargetColumn, reason: string, fileName: string, type: ColumnType): void {
    const holds = kind === "boolean" ? "true, false or numbers" : "numbers";
    this.problem ??=
      `column ${name} of ${this.#options.target?.name} holds ${holds}, but ${reason}; correct the ` +
      `file, or use ${typeOption(fileName, type)} to store the values anyway`;
  }

  /** Adds notes about values that SQLite will store differently from how they appear in the file. */
  checkStorage(
    { name, type, kind, fallback }: TargetColumn,
    found: { text: Place | undefined; coerced: Place | undefined; long: Place | undefined; nulls: number },
  ): void {
    if (found.coerced !== undefined && kind !== "text" && !convertsNothing(kind)) {
      const mayRound = found.coerced.value.replace(/\D/g, "").length > EXACT_DIGITS_MAX;
      this.note(
        name,
        `${place(found.coerced)}, which SQLite converts to a number in a column of type ${type}${
          mayRound ? " and may round" : ""
        }`,
      );
    }
    if (found.text !== undefined && (requiresNumbers(kind) || kind === "decimal" || kind === "blob")) {
      this.note(
        name,
        `${place(found.text)}, which is stored as text although the column has the type ${type}`,
      );
    }
    if (found.long !== undefined && kind === "real") {
      this.note(name, `${place(found.long)}, which a column of type ${type} may round`);
    }
    if (found.nulls > 0 && fallback !== undefined) {
      const values = found.nulls === 1 ? "1 missing value gets" : `${found.nulls} missing values get`;
      this.note(name, `${values} the default ${fallback}, because the column is NOT NULL`);
    }
  }

  /**
   * Validates the column names and removes generated columns.
   *
   * @param aliases alternative column names that the `types` option may use
   */
  finish(plans: readonly ColumnPlan[], aliases: readonly string[]): ColumnPlan[] {
    const { types = {}, target } = this.#options;
    const known = plans.map(({ name }) => name);
    const misspelled = Object.keys(types).find((name) => !known.includes(name) && !aliases.includes(name));
    if (misspelled !== undefined) {
      this.problem = `it has no column ${quoted(misspelled)}, for which a type is given; it has ${
        known.join(", ")
      }`;
    }
    if (target === undefined) return [...plans];
    const unknown = plans.filter((plan) => plan.target === undefined).map(({ name }) => quoted(name));
    if (unknown.length > 0) {
      this.problem = `${target.name} has no column ${unknown.slice(0, 5).join(", ")}; it has ${
        target.columns.map(({ name }) => name).join(", ")
      }`;
    }
    for (const plan of plans) {
      if (plan.target?.isGenerated) {
        this.note(plan.name, "it is generated, so its values in the file are not loaded");
      }
    }
    const stored = plans.filter((plan) => plan.target?.isGenerated !== true);
    if (stored.length === 0) this.problem ??= `it has only generated columns of ${target.name}`;
    return stored.map((plan) => ({ ...plan, name: plan.target?.name ?? plan.name }));
  }
}

interface CsvColumn {
  readonly name: string;
  readonly chosen: ColumnType | undefined;
  readonly target: TargetColumn | undefined;
  readonly profile: ColumnProfile;
  /** How to parse cells for the target column, or undefined if the column imposes no format. */
  readonly cells: TargetCells | undefined;
}

export class CsvColumns implements ColumnSurvey {
  readonly #layout: CsvLayout;
  readonly #options: ReadOptions;
  readonly #columns: readonly CsvColumn[];

  constructor(layout: CsvLayout, options: ReadOptions) {
    this.#layout = layout;
    this.#options = options;
    this.#columns = layout.names.map((name, i) => {
      const chosen = chosenType(options, name) ??
        (layout.header ? undefined : chosenType(options, `column_${i + 1}`));
      const [target, profile] = [targetOf(name, options), new ColumnProfile()];
      const cells = target === undefined || chosen !== undefined
        ? undefined
        : new TargetCells(target.kind, profile);
      return { name, chosen, target, profile, cells };
    });
  }

  add(row: Readonly<Row>, line: number): void {
    for (let at = 0; at < this.#columns.length; at++) {
      const { profile, cells } = this.#columns[at] as CsvColumn;
      const cell = row[at] ?? null;
      if (cell === null || cell === this.#options.nullText) continue;
      if (cells === undefined) profile.add(cell, line);
      else cells.add(cell, line, row.quoted?.has(at) === true);
    }
  }

  conclude(names: readonly string[], rowCount: number): ColumnsResult {
    const { delimiter, looksExported, header } = this.#layout;
    const all = this.#columns;
    const decisions = decideTypes(all.map(({ profile }) => profile), names, {
      ...this.#options,
      delimiter,
      given: all.map((column) => this.#requiredType(column)),
      isExisting: this.#options.target !== undefined,
      assumesPoint: (at) => looksExported && delimiter !== ";" && all[at]?.target?.kind !== "integer",
      keepsText: (at) => convertsNothing(all[at]?.target?.kind ?? "text"),
    });
    const findings = new Findings(this.#options);
    const plans = all.flatMap((column, position): ColumnPlan[] => {
      const { name, profile, target } = column;
      // Drop the unnamed, empty column that appears when every row ends with a delimiter.
      if (name === `column_${position + 1}` && profile.count === 0 && target === undefined) return [];
      const decision = decisions.columns[position] as Decision;
      const plan = { ...decision, name, position, examples: profile.examples };
      return [
        target === undefined ? plan : { ...plan, target, ...this.#fit(column, decision, rowCount, findings) },
      ];
    });
    const columns = findings.finish(plans, header ? [] : names.map((_, i) => `column_${i + 1}`));
    const problem = plans.length === 0 ? "it has no columns" : findings.problem;
    return {
      columns,
      questions: decisions.questions,
      notes: [...decisions.notes, ...findings.notes],
      problem,
    };
  }

  /** Returns the type required by the user or the table, or undefined if it should be inferred from the values. */
  #requiredType({ chosen, target, profile, cells }: CsvColumn): ColumnType | undefined {
    if (target?.isGenerated) return "text";
    if (target?.kind === "text") {
      if (chosen !== undefined) return chosen === "date" || chosen === "blob" ? chosen : "text";
      return this.#options.dates !== undefined && hasOnlyDates(profile) ? undefined : "text";
    }
    const isMixed = cells?.first.text !== undefined || cells?.first.blob !== undefined;
    const isCode = cells?.first.text !== undefined && cells.first.respelled !== undefined;
    return chosen ?? (isCode || (isMixed && profile.has(DATES)) ? "text" : undefined);
  }

  #fit(column: CsvColumn, decision: Decision, rowCount: number, findings: Findings): Partial<ColumnPlan> {
    const { name, profile, cells } = column;
    const target = column.target as TargetColumn;
    if (cells === undefined || target.isGenerated) return {};
    const { text, blob, boolean, coerced, respelled, formatted } = cells.first;
    const numbers = decision.type !== "text" || (profile.shapes === 0 && requiresNumbers(target.kind));
    if (requiresNumbers(target.kind) && (text !== undefined || !numbers)) {
      findings.rejectText(
        target,
        text === undefined ? decision.why : `${place(text)}, which is text`,
        name,
        "text",
      );
    }
    const nulls = this.#options.empty === "text" && !numbers ? 0 : rowCount - cells.count;
    const long = profile.firstOf(SHAPE.long);
    const unconverted = convertsNothing(target.kind) ? profile.firstOf(~0) : formatted;
    const unread = text ?? (numbers ? undefined : unconverted);
    findings.checkStorage(target, { text: unread, coerced: numbers ? undefined : coerced, long, nulls });
    const date = decision.type === "text" && hasOnlyDates(profile) ? profile.firstConverted(".") : undefined;
    if (date !== undefined) {
      const fix = text === undefined
        ? `to convert the dates, use ${typeOption(name, "date")}`
        : `${place(text)}, which is not a date`;
      findings.note(name, `${place(date)}, which is stored as written, not as an ISO date; ${fix}`);
    }
    const isConverted = numbers || target.kind === "numeric";
    if (respelled !== undefined && isConverted && SQLITE_NUMBER.test(respelled.value)) {
      findings.note(name, `${place(respelled)}, which is stored as a number and loses its spelling`);
    }
    if (boolean !== undefined) findings.note(name, `${place(boolean)}; true and false are stored as 1 and 0`);
    const why = target.type === "" ? "the column has no type" : `the column has the type ${target.type}`;
    const other = blob ?? boolean ?? text;
    if (other === undefined && (profile.shapes !== 0 || !numbers)) {
      return decision.type === "text" ? { why } : {};
    }
    const examples = profile.examples.length > 0 || other === undefined ? profile.examples : [other.value];
    return { type: "any", mixed: { numbers }, why, examples };
  }
}

const hasOnlyDates = ({ shapes }: ColumnProfile): boolean =>
  shapes !== 0 && (shapes & ~DATES) === 0 && (shapes & SHAPE.version) === 0;

export class JsonColumns implements ColumnSurvey {
  readonly #options: ReadOptions;
  readonly #profiles: JsonProfile[] = [];

  constructor(options: ReadOptions) {
    this.#options = options;
  }

  add(row: Readonly<Row>, line: number): void {
    row.forEach((cell, at) => (this.#profiles[at] ??= new JsonProfile()).add(cell, line));
  }

  conclude(found: readonly string[], rowCount: number): ColumnsResult {
    const { target: table, key } = this.#options;
    // An empty JSON array is a valid export of an empty table. It has no keys, so use the table's column
    // names.
    const isEmpty = rowCount === 0 && key === undefined;
    const keys = isEmpty ? table?.columns.map(({ name }) => name) ?? [] : found;
    const names = nameColumns(keys, keys.length);
    const findings = new Findings(this.#options);
    const plans = names.map((name, position): ColumnPlan => {
      const profile = this.#profiles[position] ?? new JsonProfile();
      const [chosen, target] = [chosenType(this.#options, name), targetOf(name, this.#options)];
      const decision = chosen === undefined ? profile.decide() : { type: chosen, why: CHOSEN };
      const plan = {
        ...decision,
        name,
        position,
        examples: profile.examples,
        decimal: ".",
        dates: "dmy",
      } as const;
      if (profile.rounded !== undefined && decision.type !== "text" && target?.kind !== "text") {
        const fix = `to keep the values as written, use the type text (${typeOption(name, "text")})`;
        findings.note(name, `${place(profile.rounded)}, which is rounded to the nearest REAL; ${fix}`);
      }
      if (target === undefined) return plan;
      if (target.isGenerated) return { ...plan, target };
      const { first, coerced, count } = profile;
      const text = chosen === undefined ? first.get("text") : undefined;
      if (text !== undefined && first.size === 1 && requiresNumbers(target.kind)) {
        findings.rejectText(target, `${place(text)}, which is a string`, name, "any");
      }
      const isNumeric = text !== undefined && text.value.trim() !== "" && Number.isFinite(Number(text.value));
      const stored = {
        text: isNumeric ? undefined : text,
        coerced,
        long: first.get("long"),
        nulls: rowCount - count,
      };
      findings.checkStorage(target, stored);
      const isText = target.kind === "text" && chosen !== "date" && !first.has("blob");
      return { ...plan, target, ...(isText ? { type: "text" } : {}) };
    });
    const columns = findings.finish(plans, []);
    const problem = plans.length === 0
      ? "it contains no objects; each row must be a JSON object"
      : findings.problem;
    return { columns, questions: [], notes: [...renamingNotes(keys, names), ...findings.notes], problem };
  }
}
