import { NodeError } from "./errors.ts";

/**
 * The database that stores cluster settings, such as tokens and quotas. It is replicated, backed up and
 * restored like any other.
 */
export const SETTINGS_DATABASE = "_walraft";

/** Query options for reading settings. `toRows` parses the result. */
export const AS_ROWS = { format: "json", rowShape: "arrays" } as const;

const UTF8 = new TextDecoder();

/** Parses the fields of a result in the format `json`, which lack the braces of an object. */
export function parseFields<Fields>(fields: Uint8Array): Fields {
  return JSON.parse(`{${UTF8.decode(fields)}}`);
}

export function toRows<Row>(fields: Uint8Array): Row[] {
  return parseFields<{ rows: Row[] }>(fields).rows;
}

/**
 * Whether a settings query failed only because nothing has been set yet. The settings database and its tables
 * are created on first use. A missing column also counts: it means that the table is a user's table with the
 * same name. Version 0.1 allowed such tables, because it did not reserve the settings database.
 */
export function isNothingSet(error: unknown): boolean {
  if (!(error instanceof NodeError)) return false;
  return error.code === "database_not_found" ||
    (error.code === "sql_error" && /no such (table|column)/.test(error.message));
}

/**
 * If a write to a settings table failed because a user table has the same name, returns an error that
 * explains the fix. Returns any other error unchanged.
 */
export function toSettingsError(error: unknown, table: string): unknown {
  if (!(error instanceof NodeError) || !/no (such column|column named)/.test(error.message)) return error;
  return new NodeError(
    error.code,
    `Cannot write the cluster's ${table}: the database ${SETTINGS_DATABASE} has a user table with that name, created under ` +
      `version 0.1. Rename it first: ALTER TABLE ${table} RENAME TO my_${table}`,
    error.details,
    { cause: error },
  );
}
