/** Names the staging tables for imports, and removes the staging tables of interrupted imports. */
import type { ImportDatabase } from "./import_rows.ts";
import { quoteName } from "../../core/sql_text/quote_name.ts";

/**
 * A staging table older than this is considered abandoned. A shorter limit could break imports over slow
 * networks.
 */
const LEFT_AFTER_MS = 24 * 3_600_000;

const HEX = "[0-9a-f]";
/** The 16 hex digits are the start time in seconds followed by a random part. */
const STAGING_PATTERN = `importing_${HEX.repeat(16)}_*`;
const START = /^importing_([0-9a-f]{8})/;

/** Returns a unique name that shows the table's purpose and records when the import started. */
export function newStagingName(table: string, nowMs = Date.now()): string {
  const seconds = Math.floor(nowMs / 1_000).toString(16).padStart(8, "0");
  return `importing_${seconds}${crypto.randomUUID().slice(0, 8)}_${table}`;
}

/** Drops abandoned staging tables and reports those that may still be in use. Returns a note for each table. */
export async function clearLeftovers(database: ImportDatabase): Promise<string[]> {
  const { rows } = await database.query<{ name: string }>(
    "SELECT name FROM sqlite_schema WHERE type = 'table' AND name GLOB ?1 ORDER BY name",
    [STAGING_PATTERN],
  );
  const notes: string[] = [];
  for (const { name } of rows) {
    const startMs = parseInt(START.exec(name)?.[1] ?? "", 16) * 1_000;
    const since = new Date(startMs).toISOString();
    if (Date.now() - startMs > LEFT_AFTER_MS) {
      await database.batch([`DROP TABLE IF EXISTS ${quoteName(name)}`]);
      notes.push(`removed ${name}, left over from an import that began at ${since}`);
    } else {
      notes.push(
        `${name} belongs to an import that began at ${since}; if that import is no longer running, drop the table`,
      );
    }
  }
  return notes;
}
