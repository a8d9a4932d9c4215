import { LIMITS } from "../../../core/base/limits.ts";
import type { Client } from "../../client/mod.ts";
import { FIRST_PAGE_BYTES_MAX, lacksTables } from "../../common/lacks_tables.ts";

/**
 * Copies a database that a file without tables is about to replace. Such a file is usually a mistake.
 * @returns the name of the copy, or undefined if the file has tables
 */
export async function keepCopy(client: Client, database: string, file: Blob): Promise<string | undefined> {
  if (!lacksTables(new Uint8Array(await file.slice(0, FIRST_PAGE_BYTES_MAX).arrayBuffer()))) return undefined;
  const suffix = `-replaced-${Date.now()}`;
  const name = database.slice(0, LIMITS.databaseNameLengthMax - suffix.length) + suffix;
  await client.createDatabase(name, { from: database });
  return name;
}
