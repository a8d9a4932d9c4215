/**
 * Reads everything that a cluster's settings database holds for one database, in one query.
 *
 * The other tables stay behind. The target derives `own_tables` and `next_timers` from the database, and the
 * fleet's claims replace `used_names`. Leases and replica generations refer to the source's Raft log.
 */
import { REVOKED_TABLE } from "../../../core/base/tables/revoked_tokens.ts";
import { TOKEN_COLUMNS, type TokenRow } from "../../../core/base/tables/token_table.ts";
import { HOLDS_TABLE, IS_CONSUMER } from "../../../core/group/holds/hold_table.ts";
import { ACCESS_TABLE } from "../../../core/group/mounts/access_table.ts";
import { RECORD_TABLE } from "../../../core/group/mounts/record_table.ts";
import type { QuotaRow } from "../../../core/service/quota_table.ts";
import { MOVED_PLAN } from "../../../core/service/request_keys.ts";
import { CODE_PREFIX } from "../../../core/sql/procedures/system_table_changes.ts";
import { readSettings } from "../../client/cluster/settings_rows.ts";
import type { Peer } from "./peers.ts";

/** `?1` is the database's name. */
interface Part {
  readonly where: string;
  readonly columns: string;
  /** The expressions to read, if they are not the columns. */
  readonly values?: string;
  /** The target's expressions for further columns. */
  readonly added?: Readonly<Record<string, string>>;
}

/** The tables whose rows replace the target's rows for the database. */
export const REPLACED: Readonly<Record<string, Part>> = {
  // A consumer of another cluster receives a reset. The source's ID would not do, if the database moves back.
  [HOLDS_TABLE]: {
    where: `database = ?1 AND ${IS_CONSUMER}`,
    columns: "database, name, cluster",
    values: "database, name, iif(cluster = '', '', 'moved')",
    added: { position: "1", updated_ms: "unixepoch() * 1000" },
  },
  [RECORD_TABLE]: { where: "database = ?1", columns: "database, record" },
  [ACCESS_TABLE]: { where: "database = ?1", columns: "database, access" },
  request_keys_1: {
    where: "database = ?1",
    columns: "database, key, request, created_ms, plan, response",
    values: `database, key, request, created_ms, iif(response IS NULL, '${MOVED_PLAN}', NULL), response`,
  },
};

const OWN_AND_DEFAULT = "database IN (?1, '*')";

const PARTS: Readonly<Record<string, Part>> = {
  ...REPLACED,
  // This is a superset of the tokens for the database. `?2` lists further IDs.
  tokens: {
    where:
      "role = 'admin' OR instr(grants, '*') OR instr(grants, json_quote(?1)) OR id IN (SELECT value FROM json_each(?2))",
    columns: TOKEN_COLUMNS,
  },
  quotas: { where: OWN_AND_DEFAULT, columns: "database, size_bytes, writes_per_second, executor_percent" },
  compatibility: {
    where: OWN_AND_DEFAULT,
    columns: "database, mysql_dialect, mysql_sql_mode",
  },
  compatibility_2: { where: OWN_AND_DEFAULT, columns: "database, release, mysql_unmarked_tables" },
  own_tables: {
    where: `database = ?1 AND name GLOB '${CODE_PREFIX}*'`,
    columns: `substr(name, ${CODE_PREFIX.length + 1})`,
  },
  unfinished_restores: { where: "true", columns: "archive" },
};

export type Rows = readonly (readonly unknown[])[];

export interface DatabaseSettings {
  /** The rows of each table that exists. */
  readonly rows: Readonly<Record<string, Rows | undefined>> & {
    readonly tokens?: readonly TokenRow[];
    readonly quotas?: readonly QuotaRow[];
  };
  /** The number of revocations in the cluster, which never decreases. */
  readonly revocationCount: number;
}

/** Returns rows of a table as objects. */
export function fieldsIn({ rows }: DatabaseSettings, table: string): Record<string, unknown>[] {
  const columns = PARTS[table]!.columns.split(", ");
  return (rows[table] ?? []).map((row) => Object.fromEntries(columns.map((column, at) => [column, row[at]])));
}

const SELECT_SCHEMA =
  "SELECT json_group_array(json_array(tbl_name, sql)) FROM sqlite_schema WHERE sql IS NOT NULL";
/** Tables are created on first use, so a read that finds a new one starts again. */
const READS_MAX = 20;

export class SettingsReader {
  readonly peer: Peer;
  /** The last result of `SELECT_SCHEMA`. */
  #schema = "[]";

  constructor(peer: Peer) {
    this.peer = peer;
  }

  /** Returns the statements that create a table and its indexes, as this cluster has them. */
  creating(table: string): { readonly sql: string }[] {
    return this.#objects.filter(([name]) => name === table)
      .map(([, sql]) => ({ sql: sql.replace(/^CREATE (TABLE|INDEX) /, "CREATE $1 IF NOT EXISTS ") }));
  }

  get #objects(): [table: string, sql: string][] {
    return JSON.parse(this.#schema);
  }

  /** @param tokenIds tokens to include even if they have no access to the database */
  async read(name: string, tokenIds: readonly string[]): Promise<DatabaseSettings> {
    const { client, call } = this.peer;
    for (let count = 0; count < READS_MAX; count++) {
      const expected = this.#schema;
      const existing = new Set(this.#objects.map(([table]) => table));
      const tables = Object.keys(PARTS).filter((table) => existing.has(table));
      const selects = [
        SELECT_SCHEMA,
        existing.has(REVOKED_TABLE) ? `SELECT count(*) FROM ${REVOKED_TABLE}` : "SELECT 0",
        ...tables.map((table) => {
          const { where, columns, values = columns } = PARTS[table]!;
          return `SELECT json_group_array(json_array(${values})) FROM ${table} WHERE ${where}`;
        }),
      ];
      const sql = `SELECT ${
        selects.map((select, at) => `(${select}) AS part${at}`).join(", ")
      } WHERE ?1 || ?2 != ''`;
      const [row] = await readSettings<[string, number, ...string[]]>(client, sql, [
        name,
        JSON.stringify(tokenIds),
      ], call);
      const [schema, revocationCount, ...texts] = row ?? ["[]", 0];
      this.#schema = schema;
      if (schema !== expected) continue;
      return {
        revocationCount,
        rows: Object.fromEntries(tables.map((table, at) => [table, JSON.parse(texts[at]!)])),
      };
    }
    throw new Error(`Cannot read the settings of cluster ${this.peer.name}: their tables keep changing`);
  }
}
