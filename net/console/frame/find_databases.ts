/** Searches databases by name. */
import type { DatabaseInfo } from "../../client/mod.ts";

interface Found {
  readonly shown: readonly DatabaseInfo[];
  /** The number of matches that are not shown. */
  readonly more: number;
}

/**
 * @param text a case-insensitive substring; prefix matches come first
 * @param chosen the database to list first while `text` is empty
 */
export function findDatabases(
  databases: readonly DatabaseInfo[],
  text: string,
  most: number,
  chosen?: string,
): Found {
  const wanted = text.trim().toLowerCase();
  const beginning: DatabaseInfo[] = [];
  const containing: DatabaseInfo[] = [];
  for (const database of databases) {
    if (wanted === "" && database.name === chosen) {
      beginning.unshift(database);
      continue;
    }
    const at = database.name.toLowerCase().indexOf(wanted);
    if (at === 0) beginning.push(database);
    else if (at > 0) containing.push(database);
  }
  const found = [...beginning, ...containing];
  return { shown: found.slice(0, most), more: Math.max(0, found.length - most) };
}
