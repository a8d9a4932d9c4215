/**
 * Gives a branch, a restored database or the kept state of a rollback the meaning of its source. Compatibility settings
 * belong to a database's name, so a copy under another name would otherwise shift local timestamps.
 */
import { NodeError } from "../../../core/base/errors.ts";
import type { LogIndex } from "../../../core/base/ids.ts";
import { LIMITS } from "../../../core/base/limits.ts";
import { replacing } from "../../../core/base/replacing.ts";
import { AS_ROWS, isNothingSet, SETTINGS_DATABASE, toRows } from "../../../core/base/settings.ts";
import {
  compatibilityOf,
  SELECT_COMPATIBILITY,
  type StoredChange,
  writesOfChanges,
} from "../../../core/base/tables/compatibility_table.ts";
import {
  changeTo,
  hasLocalTimestamps,
  meaningOf,
  type MysqlMeaning,
} from "../../../core/base/tables/mysql_meaning.ts";
import {
  HAS_LOCAL_VIEW,
  HAS_TIMESTAMPS,
  SELECT_CONVERTED_MS,
} from "../../../core/base/tables/timestamp_traces.ts";
import type { PointInTimeInfo } from "../../../core/service/databases.ts";
import type { NodeService } from "../../../core/service/node_service.ts";
import { ALL_DATABASES } from "../../../core/service/quota_table.ts";
import type { QueryRequest } from "../../../core/service/sql.ts";
import type { SqlParameter } from "../../../core/sql/values.ts";

interface Copy {
  readonly from: string;
  readonly to: string;
  /** Set if the copy is not the source's current state, so that its own traces count. */
  readonly state?: Pick<PointInTimeInfo, "wallMs"> | "upload" | undefined;
}

type Freshness = Pick<QueryRequest, "level" | "index">;

const timeoutMs = LIMITS.requestMsDefault;

/** Returns a node whose copies keep their meaning. Its calls must already be authorized. */
export function keepingMeaning(node: NodeService): NodeService {
  return replacing(node, {
    async branch(from, options) {
      await prepare(node, { from, to: options.name });
      const made = await node.branch(from, options);
      await finish(node, made.index, [{ from, to: options.name, state: options.asOf && made.shows }]);
      return made;
    },
    async restoreAsOf(name, options) {
      const { from = name, keepAs } = options;
      await prepare(node, { from, to: name });
      const made = await node.restoreAsOf(name, options);
      await finish(node, made.index, [{ from, to: name, state: made.shows }, ...kept(name, keepAs)]);
      return made;
    },
    async rollback(name, options) {
      const { target, keepAs } = options;
      const from = "database" in target ? target.database : name;
      const made = await node.rollback(name, options);
      const restored = { from, to: name, state: made.shows };
      await finish(node, made.index, [restored, ...kept(name, made.keptAs ?? keepAs)]);
      return made;
    },
    async restore(name, chunks, uploadMs, replaced, ...rest) {
      const made = await node.restore(name, chunks, uploadMs, replaced, ...rest);
      if (replaced === "dry_run" || name === SETTINGS_DATABASE) return made;
      const keepAs = typeof replaced === "object" ? replaced.keepAs : undefined;
      await finish(node, made.index, [{ from: name, to: name, state: "upload" }, ...kept(name, keepAs)]);
      return made;
    },
  });
}

function kept(name: string, keepAs: string | undefined): Copy[] {
  return keepAs === undefined ? [] : [{ from: name, to: keepAs }];
}

/** Stores the settings of an unused name in advance, so that no client sees the copy without them. */
async function prepare(node: NodeService, copy: Copy): Promise<void> {
  const changes = await changesFor(node, [copy], { level: "stale" });
  if (changes.size === 0) return;
  const isUnused = await node.describeDatabase(copy.to).then(() => false, (error) => {
    if (error instanceof NodeError && error.code === "database_not_found") return true;
    throw error;
  });
  if (isUnused) await store(node, changes);
}

/** @param index the log index at which the copies appeared */
async function finish(node: NodeService, index: LogIndex, copies: readonly Copy[]): Promise<void> {
  try {
    const changes = await changesFor(node, copies, { level: "index", index });
    // Without the key, a retried rollback would swap the settings of its two databases back.
    if (changes.size > 0) await store(node, changes, `copied-meaning-${index}`);
  } catch (error) {
    if (!(error instanceof NodeError)) throw error;
    if (error.code === "idempotency_mismatch") return;
    const message =
      `Database ${copies[0]!.to} was written, but may lack the compatibility settings of its source ` +
      `(${error.message}); retry with the same idempotency key, or check them with walraft compat`;
    throw new NodeError("commit_unknown", message, {}, { cause: error });
  }
}

async function changesFor(
  node: NodeService,
  copies: readonly Copy[],
  freshness: Freshness,
): Promise<Map<string, StoredChange>> {
  const select: Select = async (database, sql, parameters) => {
    try {
      const query = { database, sql, parameters, timeoutMs, format: "json", rowShape: "objects" } as const;
      return toRows((await node.query({ ...query, ...freshness })).fields.bytes);
    } catch (error) {
      // A restored database may be unreadable, or already dropped.
      const isFinal = database !== SETTINGS_DATABASE && error instanceof NodeError && error.retry === "never";
      if (isFinal || isNothingSet(error)) return [];
      throw error;
    }
  };
  const names = JSON.stringify([ALL_DATABASES, ...copies.flatMap(({ from, to }) => [from, to])]);
  const tables = await Promise.all(
    SELECT_COMPATIBILITY.map((sql) =>
      select(SETTINGS_DATABASE, `${sql} WHERE database IN (SELECT value FROM json_each(?))`, [names])
    ),
  );
  const rows = new Map(compatibilityOf(tables.flat()).map((row) => [row.database, row]));
  const defaults = rows.get(ALL_DATABASES);
  const changes = new Map<string, StoredChange>();
  for (const copy of copies) {
    const [source, target] = [rows.get(copy.from), rows.get(copy.to)];
    // A setting that was chosen for the target's name stays.
    const mysqlSqlMode = target?.mysqlSqlMode ?? source?.mysqlSqlMode;
    let wanted: MysqlMeaning = meaningOf({ ...source, mysqlSqlMode }, defaults, node.clusterId);
    if (!hasLocalTimestamps(wanted) && await showsLocalTimestamps(copy, source, select)) {
      wanted = { ...wanted, release: "0.5-local" };
    }
    const change = changeTo(wanted, target, defaults, node.clusterId);
    if (Object.keys(change).length > 0) changes.set(copy.to, change);
  }
  return changes;
}

type Select = (
  database: string,
  sql: string,
  parameters: SqlParameter[],
) => Promise<Record<string, unknown>[]>;

/** Whether a copy has local timestamps, although its source's name is not marked now. */
async function showsLocalTimestamps(
  { from, to, state }: Copy,
  source: StoredChange | undefined,
  select: Select,
): Promise<boolean> {
  if (state === undefined) return false;
  const [traces] = await select(to, `SELECT ${HAS_LOCAL_VIEW} AS view, ${HAS_TIMESTAMPS} AS timestamps`, []);
  if (traces?.view === 1) return true;
  if (traces?.timestamps !== 1 || state === "upload") return false;
  const [conversion] = await select(SETTINGS_DATABASE, SELECT_CONVERTED_MS, [from, source?.release ? 1 : 0]);
  return conversion !== undefined && (state.wallMs ?? 0) <= Number(conversion.converted_ms);
}

async function store(
  node: NodeService,
  changes: ReadonlyMap<string, StoredChange>,
  idempotencyKey?: string,
): Promise<void> {
  const write = { database: SETTINGS_DATABASE, statements: writesOfChanges(changes), timeoutMs };
  await node.createDatabase(SETTINGS_DATABASE, false, timeoutMs);
  await node.write({ ...write, kind: "batch", ...AS_ROWS, ...idempotencyKey && { idempotencyKey } });
}
