/** Finds databases by a part of their names. Pure. */
import type { DatabaseInfo } from "../../client/mod.ts";

export interface Found {
  readonly shown: readonly DatabaseInfo[];
  /** Further ones, which a longer text would find. */
  readonly more: number;
}

/**
 * @param text names that begin with it come first; upper and lower case do not matter
 * @param chosen comes first as long as there is no text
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
