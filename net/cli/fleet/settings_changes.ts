/** Computes the writes that give a database the same settings in the target of its move as in the source. */
import { matches } from "../../../core/base/names/name_pattern.ts";
import { accountDifferences, type TokenRow } from "../../../core/base/tables/token_table.ts";
import { HOLDS_TABLE } from "../../../core/group/holds/hold_table.ts";
import { ALL_DATABASES, CREATE_QUOTAS } from "../../../core/service/quota_table.ts";
import { addingTokens } from "../../client/cluster/fleet_tokens.ts";
import { givenRows } from "../../client/cluster/settings_rows.ts";
import type { Grant, SqlStatement } from "../../client/mod.ts";
import {
  COMPATIBILITY_TABLES,
  compatibilityOf,
  compatibilityWrites,
  type StoredChange,
} from "../../../core/base/tables/compatibility_table.ts";
import { changeTo, meaningOf } from "../../../core/base/tables/mysql_meaning.ts";
import { type DatabaseSettings, fieldsIn, REPLACED } from "./database_settings.ts";
import { accountsProblem } from "./differing_accounts.ts";

/** One of the two clusters, and its settings for the database. */
export interface Side extends DatabaseSettings {
  readonly cluster: string;
  readonly clusterId: string;
}

/** The database cannot move until the operator changes something. */
export class MoveRefused extends Error {
  override name = "MoveRefused";
}

/** This refusal can be temporary, while an account statement is in progress. */
export class AccountsDiffer extends MoveRefused {}

/**
 * Returns no statements if the target already has the settings. The statements affect no other database, except
 * that they may add a token, so an aborted move leaves the target unharmed.
 * @param creating returns the statements that create one of the source's tables
 * @throws MoveRefused
 */
export function settingsChanges(
  name: string,
  source: Side,
  target: Side,
  creating: (table: string) => readonly SqlStatement[],
): SqlStatement[] {
  for (const { cluster, rows } of [source, target]) {
    const [archive] = rows.unfinished_restores?.[0] ?? [];
    if (archive === undefined) continue;
    throw new MoveRefused(
      `cluster ${cluster} has not finished restoring ${archive}; run walraft restore --all again`,
    );
  }
  return [
    ...tokenChanges(name, source, target),
    ...quotaChanges(name, source, target),
    ...compatibilityChanges(name, source, target),
    ...Object.entries(REPLACED).flatMap(([table, { where, columns, added = {} }]): SqlStatement[] => {
      const [rows, present] = [source.rows[table] ?? [], target.rows[table] ?? []];
      // The target's consumers may still have positions from an earlier stay.
      const isCurrent = table === HOLDS_TABLE ? rows.length + present.length === 0 : isSame(rows, present);
      if (isCurrent) return [];
      const insert = `INSERT INTO ${table} (${[columns, ...Object.keys(added)]})
        SELECT ${["*", ...Object.values(added)]} FROM (${givenRows(columns)})`;
      return [
        ...creating(table),
        { sql: `DELETE FROM ${table} WHERE ${where}`, params: [name] },
        { sql: insert, params: [JSON.stringify(rows)] },
      ];
    }),
  ];
}

function tokenChanges(name: string, source: Side, target: Side): SqlStatement[] {
  const present = new Map(target.rows.tokens?.map((row) => [row[0], row]));
  const tokens = source.rows.tokens ?? [];
  const missing = tokens.filter((row) => !present.has(row[0]) && hasAccess(row, name));
  for (const row of tokens) {
    const [id] = row;
    const other = present.get(id);
    if (other === undefined || !(hasAccess(row, name) || hasAccess(other, name))) continue;
    // Only a MySQL account can differ, because a token never changes.
    const differences = accountDifferences([row, other], (database) => matches(database, name));
    if (differences.length === 0) continue;
    const copies = new Map([[source.cluster, row], [target.cluster, other]]);
    throw new AccountsDiffer(accountsProblem([{ id, copies, differences }]));
  }
  return missing.length === 0 ? [] : addingTokens(missing);
}

function grantsOf([, , , grants]: TokenRow): Grant[] {
  return JSON.parse(grants);
}

export function hasAccess(row: TokenRow, name: string): boolean {
  return row[2] === "admin" || grantsOf(row).some(({ database }) => matches(database, name));
}

/** A limit that the database inherits stays inherited if both clusters have the same default. */
function quotaChanges(name: string, source: Side, target: Side): SqlStatement[] {
  const limitsOf = ({ rows }: Side, database: string) =>
    (rows.quotas?.find((row) => row[0] === database)?.slice(1) ?? [null, null, null]) as (number | null)[];
  const [from, to] = [limitsOf(source, ALL_DATABASES), limitsOf(target, ALL_DATABASES)];
  const limits = limitsOf(source, name).map((own, at) =>
    own ?? ((from[at] ?? 0) === (to[at] ?? 0) ? null : from[at] ?? 0)
  );
  if (isSame(limits, limitsOf(target, name))) return [];
  if (limits.every((limit) => limit === null)) {
    return [{ sql: "DELETE FROM quotas WHERE database = ?", params: [name] }];
  }
  return [
    { sql: CREATE_QUOTAS },
    { sql: "REPLACE INTO quotas VALUES (?, ?, ?, ?)", params: [name, ...limits] },
  ];
}

/**
 * The database keeps its own settings, and gets its own value wherever the two clusters' defaults differ. Its release
 * decides how its timestamps read.
 */
function compatibilityChanges(name: string, source: Side, target: Side): SqlStatement[] {
  const [[own, inherited], [present, offered]] = [
    compatibilityIn(source, name),
    compatibilityIn(target, name),
  ];
  const pinned = changeTo(meaningOf(own, inherited, source.clusterId), own, offered, target.clusterId);
  const changes = SETTINGS.map((setting) => [setting, pinned[setting] ?? own?.[setting] ?? null] as const)
    .filter(([setting, value]) => value !== (present?.[setting] ?? null));
  if (changes.length === 0) return [];
  return compatibilityWrites(name, Object.fromEntries(changes)).map(({ sql, parameters }) => ({
    sql,
    params: parameters,
  }));
}

const SETTINGS = ["release", "mysqlDialect", "mysqlSqlMode", "mysqlUnmarkedTables"] as const;

/** Returns a database's own settings, and the cluster's defaults. */
function compatibilityIn(side: Side, name: string): (StoredChange | undefined)[] {
  const all = compatibilityOf(COMPATIBILITY_TABLES.flatMap((table) => fieldsIn(side, table)));
  return [name, ALL_DATABASES].map((wanted) => all.find(({ database }) => database === wanted));
}

export function isSame(first: unknown, second: unknown): boolean {
  return JSON.stringify(first) === JSON.stringify(second);
}
