/**
 * Selects the statements of a migration that must run. Scripts written for other migration tools often have
 * their own BEGIN and COMMIT, and a "down" section that undoes the migration.
 */
import { foreignKeysSwitch } from "../../core/sql_text/foreign_keys_switch.ts";
import { LineEndings } from "../../core/sql_text/line_endings.ts";
import { type OpenPart, StatementScanner } from "../../core/sql_text/statements.ts";
import { warnOnce } from "../common/warn_once.ts";
import { mayUndo } from "./migration_undo.ts";
import { SavepointStack } from "../../core/sql_text/savepoint_stack.ts";
import { controlOf, toScriptStatement } from "./scripts/script_statement.ts";
import type { SqlStatement } from "./values/row_types.ts";

export type MigrationStatement = string | SqlStatement;

/** The script cannot be applied as written. The message gives the reason and a fix. */
export class MigrationScriptError extends Error {
  override readonly name = "MigrationScriptError";
}

/**
 * The kind of section that a comment starts. `undo` stands for an ambiguous comment such as `-- Rollback`,
 * which may either start a down section or describe a forward step.
 */
type Marker = "up" | "down" | "undo";

/**
 * The kind of section markers that the script has used so far. If a script uses a migration tool's markers, a
 * plain heading such as `-- Down` is less likely to start a section, because those tools ignore plain
 * headings.
 */
type Style = "none" | "headings" | "tool";

/** Markers that only a migration tool writes: goose, sql-migrate, micrate, dbmate, Play, MyBatis, dbdeploy and tern. */
const TOOL_MARKERS: readonly (readonly [RegExp, Marker])[] = [
  [/^(?:\+\s*\w+\s+up|@?migrate\s*:\s*up|(?:-+\s*)?!ups)\b/i, "up"],
  [/^(?:\+\s*\w+\s+down|@?migrate\s*:\s*down|(?:-+\s*)?!downs|\/\/\s*@undo)\b/i, "down"],
  [/^-*\s*create above \/ drop below\b/i, "down"],
];

/**
 * Plain headings such as `-- Up`, `-- Down Migration` and `-- ==== ROLLBACK ====`, matched after punctuation
 * is removed.
 */
const HEADINGS: readonly (readonly [RegExp, Marker])[] = [
  [/^(?:migrat(?:e|ion) )?(?:up|upgrade|forwards?)(?: migration| script| section)?$/, "up"],
  [/^(?:migrat(?:e|ion) )?down(?: migration| script| section)?$/, "down"],
  [
    /^(?:migrat(?:e|ion) )?(?:undo|downgrade|roll ?back|revert|reverse|backwards?)(?: migration| script| section)?$/,
    "undo",
  ],
];
/**
 * Matches the extra text in comments such as `-- Down: drop the table`, `-- Down (rollback)` and `-- Down
 * migration for users`. Such comments count as headings only if the script has an up marker.
 */
const ANNOTATED_HEADING = /\s*(?:[:(]| - ).*$|(?<=^(?:up|down)\s+migration)\s.*$/i;

const COMMENT_LINE = /^(?:--|#)(.*)$|^\/\*(.*)\*\/$/;
const GOOSE_VARIABLES = /^\+goose\s+envsub\s+on\b/i;

/**
 * The statement that takes the place of BEGIN and COMMIT, so that statement numbers in errors still match the
 * script.
 */
const PLACEHOLDER = "SELECT NULL";

/**
 * Returns the statements to send as one transaction.
 *
 * @throws MigrationScriptError
 */
export function forwardStatements(
  parts: readonly MigrationStatement[],
  warn: (warning: string) => void = warnOnce,
): MigrationStatement[] {
  const statements = parts.flatMap((part): MigrationStatement[] =>
    typeof part === "string" ? forwardSection(part, warn) : [part]
  );
  checkTransactions(statements);
  return statements;
}

function forwardSection(script: string, warn: (warning: string) => void): string[] {
  const scanner = new StatementScanner();
  const statements: string[] = [];
  let isForward = true;
  let hasUpMarker = false;
  let style: Style = "none";
  const ambiguous: AmbiguousHeading[] = [];
  let hasSkipped = false;
  const keep = (text: string | undefined): void => {
    if (text === undefined) return;
    if (isForward) statements.push(text);
    else hasSkipped = true;
  };
  for (const [i, wholeLine] of new LineEndings().convert(script, true).split("\n").entries()) {
    const [code, line] = splitTrailingMarker(wholeLine);
    for (const { text } of scanner.push(code)) keep(text);
    const comment = commentOf(line, scanner.open);
    if (GOOSE_VARIABLES.test(comment)) checkNoVariables(script);
    const toolMarker = TOOL_MARKERS.find(([pattern]) => pattern.test(comment))?.[1];
    // Headings count only between statements: inside CREATE TABLE, `-- down` may describe a column.
    const marker: Marker | undefined = toolMarker ??
      (scanner.open === "nothing" ? headingMarker(comment, style) : undefined);
    if (marker === undefined) {
      for (const { text } of scanner.push(`${line}\n`)) keep(text);
      continue;
    }
    keep(scanner.finish().last?.text);
    hasUpMarker ||= marker === "up";
    if (toolMarker !== undefined) style = "tool";
    else if (marker === "up") style = "headings";
    if (marker !== "undo") isForward = marker === "up";
    else if (isForward && statements.length > 0) ambiguous.push({ line: i + 1, position: statements.length });
  }
  keep(scanner.finish().last?.text);
  for (const heading of ambiguous) checkHeading(heading, statements, warn);
  if (statements.length > 0 || hasUpMarker || !hasSkipped) return statements;
  throw new MigrationScriptError("it has only a down section; remove the marker to run these statements");
}

/**
 * Splits a line such as `CREATE TABLE a (id); -- migrate:down` into its SQL and its trailing section marker.
 * A line without such a marker is returned as `["", line]`.
 */
function splitTrailingMarker(line: string): readonly [string, string] {
  const end = line.lastIndexOf(";") + 1;
  const [, comment = ""] = /^\s*--\s*(.*)/.exec(line.slice(end)) ?? [];
  const isTrailing = !line.trimStart().startsWith("--") &&
    TOOL_MARKERS.some(([pattern]) => pattern.test(comment));
  return isTrailing ? [line.slice(0, end), line.slice(end)] : ["", line];
}

/** Returns the text of a whole-line comment, or an empty string for any other line. */
function commentOf(line: string, open: OpenPart): string {
  if (open === "string" || open === "comment") return "";
  const [, afterDashes, inBlock] = COMMENT_LINE.exec(line.trim()) ?? [];
  return (afterDashes ?? inBlock ?? "").trim();
}

function checkNoVariables(script: string): void {
  if (!/\$[{A-Za-z_]/.test(script)) return;
  throw new MigrationScriptError(
    "goose's ENVSUB is not supported; replace the variables with their values and remove the annotation",
  );
}

function headingMarker(comment: string, style: Style): Marker | undefined {
  if (comment === "") return undefined;
  const title = comment.replace(/^[^\p{L}\p{N}]+/u, "");
  const [bare, annotated] = [headingOf(title), headingOf(title.replace(ANNOTATED_HEADING, ""))];
  if (style === "tool") return bare === "up" ? undefined : bare;
  if (annotated === "up") return "up";
  if (style === "none") return bare ?? (/^down\s+migration\b/i.test(title) ? "undo" : undefined);
  // The `sqlite` npm package treats any comment that starts with "down" as the end of the up section.
  if (bare !== undefined || annotated === "down") return "down";
  return annotated ?? (/^down\s/i.test(title) ? "undo" : undefined);
}

function headingOf(title: string): Marker | undefined {
  const words = title.toLowerCase().match(/[\p{L}\p{N}]+/gu)?.join(" ") ?? "";
  return HEADINGS.find(([pattern]) => pattern.test(words))?.[1];
}

interface AmbiguousHeading {
  readonly line: number;
  /** The number of statements above the heading. */
  readonly position: number;
}

function checkHeading(
  { line, position }: AmbiguousHeading,
  statements: readonly string[],
  warn: (warning: string) => void,
): void {
  if (position === statements.length) return;
  if (!mayUndo(statements.slice(0, position), statements.slice(position))) {
    return warn(
      `the statements below the comment on line ${line} are applied; to start an undo section, write "-- Down"`,
    );
  }
  throw new MigrationScriptError(
    `the comment on line ${line} may start a section that undoes the migration; ` +
      `change it to "-- Down" to skip the statements below it, or reword it to run them`,
  );
}

/** Rejects transaction control that a migration cannot honor, before anything is sent or deployed. */
function checkTransactions(statements: readonly MigrationStatement[]): void {
  const levels = new SavepointStack<void>();
  for (const control of statements.map(toScriptStatement).map(controlOf)) {
    if (control === undefined) continue;
    if (control.kind === "rollback") {
      throw new MigrationScriptError("it contains ROLLBACK; remove the statements that must not be applied");
    }
    if (levels.problemWith(control) === undefined) levels.note(control);
  }
  if (!levels.isOpen) return;
  const missing = levels.startsWithSavepoint ? "SAVEPOINT but no RELEASE" : "BEGIN but no COMMIT";
  throw new MigrationScriptError(`it has ${missing}; check that the script is complete`);
}

/**
 * Returns the batch that a node runs for a module's migration, which is already inside a transaction. As in a script,
 * ON between BEGIN and COMMIT only restores the foreign key setting that was last made outside them.
 */
export function toModuleBatch(statements: readonly MigrationStatement[]): MigrationStatement[] {
  const levels = new SavepointStack<void>();
  let outerSetting = "on";
  return statements.map((statement) => {
    const parsed = toScriptStatement(statement);
    const setting = foreignKeysSwitch(parsed.text);
    if (!levels.isOpen) outerSetting = setting ?? outerSetting;
    if (setting === "on" && outerSetting === "off") return PLACEHOLDER;
    const control = controlOf(parsed);
    if (control !== undefined && levels.problemWith(control) === undefined) levels.note(control);
    return control === undefined || control.kind === "savepoint" ? statement : PLACEHOLDER;
  });
}
