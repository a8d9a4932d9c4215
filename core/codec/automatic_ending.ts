import { UNTRUNCATED_LENGTH } from "../base/names/undone_name.ts";
import { crc32 } from "./crc32.ts";

/** Returns the ending of an automatic copy's name. Its hash tells apart long database names that start alike. */
export function automaticEnding(database: string): string {
  if (database.length <= UNTRUNCATED_LENGTH) return "-auto";
  return `-auto-${crc32(new TextEncoder().encode(database)).toString(16)}`;
}
