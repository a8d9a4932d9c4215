/** The writes that leave no deleted data in a database's current state. None of them changes a row. */
import { NodeError } from "../../base/errors.ts";
import type { DatabaseId, LogIndex } from "../../base/ids.ts";
import { LIMITS } from "../../base/limits.ts";
import { AS_ROWS, parseFields, toRows } from "../../base/settings.ts";
import { changeIndexOf } from "../../pages/file_shape.ts";
import type { WriteResponse } from "../../service/sql.ts";
import { quoteName } from "../../sql_text/quote_name.ts";
import type { GroupContext } from "../group_context.ts";
import { oldestIn, omitResponses } from "../response_expiry.ts";
import type { WritePath } from "../writes/write_path.ts";

export interface RewriteDeps extends Pick<GroupContext, "clock" | "store"> {
  readonly writes: Pick<WritePath, "write">;
}

interface Target {
  readonly name: string;
  readonly databaseId: DatabaseId | null;
}

/** Runs statements in one transaction. */
type Run = (...texts: string[]) => Promise<WriteResponse>;

/** Full-text indexes keep deleted words, and `sqlite_stat4` keeps samples of indexed values. */
const TABLES_WITH_COPIES = `WITH shadows AS (SELECT name FROM pragma_table_list WHERE type = 'shadow')
  SELECT name, name || '_idx' IN shadows FROM pragma_table_list WHERE name = 'sqlite_stat4'
    OR (type = 'virtual' AND (name || '_idx' IN shadows OR name || '_segdir' IN (SELECT name FROM sqlite_schema)))`;
/** Each round removes a thousand responses, so only clients that keep adding them at that rate reach this. */
const ROUNDS_MAX = 100_000;

/** @throws NodeError if the database accepts no SQL writes, for example because it is mounted */
export async function requireRewritable(deps: RewriteDeps, target: Target): Promise<void> {
  await write(deps, target, [omitResponses(0, 0)], true);
}

/** Returns the index from which the database has no trace of what was deleted before the call. */
export async function rewriteDatabase(deps: RewriteDeps, target: Target): Promise<LogIndex> {
  const run: Run = (...texts) => write(deps, target, texts.map((sql) => ({ sql, parameters: [] })));
  for (let fromMs: number | undefined = 0, round = 0; fromMs !== undefined; round++) {
    if (round === ROUNDS_MAX) throw new Error("responses are stored faster than they can be removed");
    fromMs = oldestIn(await write(deps, target, [omitResponses(fromMs, Number.MAX_SAFE_INTEGER)]));
  }
  const tables = toRows<readonly [string, 0 | 1]>((await run(TABLES_WITH_COPIES)).fields.bytes);
  for (const [table, isFts5] of tables) {
    if (isFts5) await purgeFts5(table, run);
    else if (table === "sqlite_stat4") await run(`DELETE FROM ${table}`);
    else await purgeFts4(table, run);
  }
  const { index } = await run("VACUUM");
  return Math.min(index, changeIndexOf(deps.store.get(target.databaseId!) ?? replaced(target)));
}

/** Merges an FTS5 index. If that may have kept deleted words, it is rebuilt, unless a search would then differ. */
async function purgeFts5(table: string, run: Run): Promise<void> {
  const shadow = (suffix: string): string => `main.${quoteName(`${table}_${suffix}`)}`;
  // A deletion's record repeats the words, and only a merge into the highest level discards it. The structure record
  // ends in two zeros if that level is empty. Its second format is for indexes without such records.
  const mayHaveDeletions = `SELECT 1 FROM ${shadow("data")}
    WHERE id = 10 AND substr(block, -2) = x'0000' AND substr(block, 5, 4) <> x'ff000001'
      AND EXISTS (SELECT 1 FROM ${shadow("idx")})`;
  // A page's key is the beginning of its first word. Before SQLite 3.55, `secure-delete` (version 5) kept it.
  const hasDeletedKey = `SELECT 1
    FROM (SELECT CAST(substr(term, 2) AS TEXT) AS start FROM ${shadow("idx")} WHERE length(term) > 1)
    WHERE (SELECT v FROM ${shadow("config")} WHERE k = 'version') > 4
      AND NOT EXISTS (SELECT 1 FROM temp.words WHERE term >= start AND term < start || x'ff')`;
  const { fields } = await run(
    commandFor(table, "optimize"),
    `CREATE VIRTUAL TABLE temp.words USING fts5vocab(main, ${quoteName(table)}, row)`,
    `${mayHaveDeletions} UNION ALL ${hasDeletedKey} LIMIT 1`,
  );
  const { results } = parseFields<{ results: { rows: unknown[] }[] }>(fields.bytes);
  if (results[2]!.rows.length === 0) return;
  const name = quoteName(table);
  const matchesContent = `INSERT INTO ${name} (${name}, rank) VALUES ('integrity-check', 1)`;
  try {
    await run(matchesContent, commandFor(table, "rebuild"));
  } catch (error) {
    if (!(error instanceof NodeError) || error.code !== "sql_error") throw error;
    throw new Error(
      `the full-text index ${table} may keep deleted words, and its content is missing or differs; ` +
        "drop the index and create it again",
      { cause: error },
    );
  }
}

/** A restored file can have an FTS3 or FTS4 index, although the engine may lack that module. */
async function purgeFts4(table: string, run: Run): Promise<void> {
  try {
    await run(commandFor(table, "optimize"));
  } catch (error) {
    if (!(error instanceof NodeError) || error.code !== "sql_error") throw error;
    throw new Error(
      `the full-text index ${table} may keep deleted words, and cannot be merged; ` +
        "convert it to FTS5 in a backup, and restore that with --replace",
      { cause: error },
    );
  }
}

function commandFor(table: string, command: string): string {
  return `INSERT INTO ${quoteName(table)} (${quoteName(table)}) VALUES ('${command}')`;
}

function write(
  { clock, store, writes }: RewriteDeps,
  target: Target,
  statements: readonly { readonly sql: string; readonly parameters: string[] }[],
  isDry = false,
): Promise<WriteResponse> {
  // The write is queued in the same turn, so it cannot reach a later database of that name.
  if (store.findAtTip(target.name)?.id !== target.databaseId) replaced(target);
  const timeoutMs = isDry ? LIMITS.requestMsDefault : LIMITS.requestMsMax;
  const request = {
    database: target.name,
    statements,
    timeoutMs,
    mustExist: true,
    ...AS_ROWS,
  } as const;
  return writes.write(
    { ...request, kind: statements.length === 1 ? "execute" : "batch", ...isDry && { isDry } },
    clock.nowMs() + timeoutMs,
    false,
  );
}

function replaced({ name }: Target): never {
  throw new NodeError("database_not_found", `${name} was dropped or replaced after the erasure began`);
}
