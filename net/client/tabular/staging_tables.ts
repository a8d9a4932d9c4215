/** Tables in which imports gather their rows, and those that killed imports have left. */
import type { ImportDatabase } from "./import_rows.ts";
import { quoteName } from "../../common/value_text.ts";

/** No import goes on for so long. Shorter times would end those whose network is slow. */
const LEFT_AFTER_MS = 24 * 3_600_000;

const HEX = "[0-9a-f]";
/** The time in seconds, then chance. */
const STAGING_PATTERN = `importing_${HEX.repeat(16)}_*`;
const START = /^importing_([0-9a-f]{8})/;

/** A name that nobody else gives, and that tells people what the table is, and the next imports since when. */
export function newStagingName(table: string, nowMs = Date.now()): string {
  const seconds = Math.floor(nowMs / 1_000).toString(16).padStart(8, "0");
  return `importing_${seconds}${crypto.randomUUID().slice(0, 8)}_${table}`;
}

/** Removes what killed imports have left, and names what may belong to one that goes on. Gives a sentence for each. */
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
      notes.push(`removed ${name}, which an import of ${since} had left`);
    } else {
      notes.push(
        `${name} belongs to an import that began at ${since}; if that one was ended, drop the table`,
      );
    }
  }
  return notes;
}
