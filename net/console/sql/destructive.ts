/** Asks for confirmation before running statements that destroy data. */
import { isWalraftError, type TableChanges, type WriteOptions } from "../../client/mod.ts";
import { tokensOf } from "../../../core/sql_text/sql_tokens.ts";
import { meansEveryRow } from "../../../core/sql_text/every_row.ts";
import { formatNumberOf } from "../parts/format.ts";
import type { ScriptStatement } from "./script.ts";

export interface DestructiveRequest {
  /** The statements that need confirmation. */
  readonly statements: readonly ScriptStatement[];
  /** True if `effects` also covers other statements of the same transaction. */
  readonly isTransaction: boolean;
  /** One sentence for each effect that the dry run found. */
  readonly effects: readonly string[];
}

/** Resolves if the user confirms, and rejects otherwise. */
export type Confirm = (request: DestructiveRequest) => Promise<void>;

export interface DryRunResult {
  /** Undefined if the node cannot count changes by table. */
  readonly wouldChange?: readonly TableChanges[];
  /** Present for a single statement. */
  readonly changes?: number;
  /** Present for a batch. */
  readonly results?: readonly { readonly changes: number }[];
}

/**
 * Sends a request. If the request drops something or changes every row of a table, the user must confirm it
 * first.
 */
export async function sendConfirmed<Result extends DryRunResult>(
  statements: readonly ScriptStatement[],
  send: (options: Pick<WriteOptions, "dryRun">) => Promise<Result>,
  confirm: Confirm,
): Promise<Result> {
  const destructive = statements.filter((each) => isDrop(each) || meansEveryRow(each.text));
  if (destructive.length === 0) return await send({});
  const dryRun = await send({ dryRun: true }).catch((error): DryRunResult => {
    // A dry run fails if the database does not exist yet. In that case, there is no data to lose.
    if (isWalraftError(error, "database_not_found")) return { wouldChange: [] };
    throw error;
  });
  const effects = describeEffects(dryRun, destructive);
  if (effects.length > 0) {
    await confirm({ statements: destructive, isTransaction: statements.length > 1, effects });
  }
  return await send({});
}

/** Detects DROP and ALTER TABLE … DROP. */
export function isDrop({ keyword, text }: ScriptStatement): boolean {
  if (keyword !== "ALTER") return keyword === "DROP";
  return tokensOf(text).some((token) => /^drop$/i.test(token.text));
}

const VERBS = [
  ["removed", "removes", "from"],
  ["changed", "changes", "in"],
  ["added", "adds", "to"],
] as const;
/**
 * The maximum number of effects listed. This keeps the dialog readable when foreign keys or triggers affect
 * many tables.
 */
const EFFECTS_MAX = 10;

/** Describes each effect in a sentence. Returns an empty list if nothing would change. */
export function describeEffects(
  { wouldChange, changes = 0, results = [] }: DryRunResult,
  destructive: readonly ScriptStatement[],
): string[] {
  const drops = destructive.filter(isDrop);
  if (wouldChange === undefined) {
    const count = results.reduce((sum, result) => sum + result.changes, changes);
    return [
      ...count > 0 ? [`This changes or removes at least ${formatNumberOf(count, "row")}.`] : [],
      ...drops.length > 0 ? ["This drops part of the schema. The node cannot count the affected rows."] : [],
    ];
  }
  const schema = wouldChange.find(({ table }) => table === "sqlite_schema");
  const tables = wouldChange.filter((each) => each !== schema);
  const effects = VERBS.flatMap(([kind, verb, preposition]) =>
    tables.filter((each) => each[kind] > 0)
      .map((each) => `This ${verb} ${formatNumberOf(each[kind], "row")} ${preposition} ${each.table}.`)
  );
  const omitted = effects.splice(EFFECTS_MAX).length;
  if (omitted > 0) effects.push(`This has ${formatNumberOf(omitted, "more effect")} on rows.`);
  if (drops.some(({ keyword }) => keyword === "ALTER")) {
    effects.push("This drops a constraint, or a column with its value in every row.");
  }
  if (schema !== undefined && schema.removed > 0) {
    effects.push(
      `This drops ${formatNumberOf(schema.removed, "schema object")} (tables, indexes, views or triggers).`,
    );
  } else if (schema !== undefined && drops.some(({ keyword }) => keyword === "DROP")) {
    effects.push("This replaces part of the schema.");
  }
  return effects;
}
