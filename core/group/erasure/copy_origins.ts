/** Decides whether a database is a rollback copy of another. */
import { automaticEnding } from "../../codec/automatic_ending.ts";
import { hasHash, isUndoneName, isUndoneNameOf, originalOf } from "../../base/names/undone_name.ts";
import type { CatalogDatabase, Naming } from "../../pages/catalog.ts";

/** `possible` means that its name is truncated, that its original is unknown, or that it replaced a copy. */
export type Certainty = "certain" | "possible";

/**
 * Returns the names that rollbacks took from a database before its last one, oldest first. The list is empty if the
 * catalog has no such record, as after a restore.
 */
export function formerNamesOf(names: readonly Naming[] = []): string[] {
  const start = Math.max(0, names.findLastIndex(({ isUndone }) => !isUndone));
  return names.slice(start, -1).map(({ name }) => name);
}

/** Returns undefined unless `copy` is a copy of the database `original`, or of one of its copies. */
export function certaintyOf(
  copy: Pick<CatalogDatabase, "name" | "names">,
  original: string,
): Certainty | undefined {
  if (copy.name === original) return undefined;
  const formerNames = formerNamesOf(copy.names);
  if (formerNames.includes(original)) return "certain";
  const firstName = formerNames[0] ?? copy.name;
  // A restore keeps no former name, and a rename discards those that are older than the history.
  const lacksOriginal = copy.names?.every(({ isUndone }) => isUndone) === true && !isUndoneName(firstName);
  return lacksOriginal ? "possible" : certaintyByName(firstName, original);
}

function certaintyByName(copy: string, original: string): Certainty | undefined {
  const { name, mayBeTruncated } = originalOf(copy) ?? {};
  if (name === undefined) return undefined;
  if (!mayBeTruncated) return name === original ? "certain" : certaintyByName(name, original);
  if (name.startsWith(`${original}-undone-`)) return "possible";
  if (!isUndoneNameOf(original, copy)) return undefined;
  if (!hasHash(copy)) return "possible";
  return copy.endsWith(automaticEnding(original)) ? "certain" : undefined;
}
