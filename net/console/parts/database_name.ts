import { DATABASE_NAME_PATTERN, LIMITS } from "../../../core/base/limits.ts";

/** Rejects an invalid name in a dialog's terms. The node's error would name a request field instead. */
export function requireDatabaseName(name: string): void {
  if (DATABASE_NAME_PATTERN.test(name)) return;
  throw new Error(
    `Cannot use ${JSON.stringify(name)} as a database name: use at most ${LIMITS.databaseNameLengthMax} ` +
      `ASCII letters, digits, "_", "-" and ".", and do not start with "-" or "."`,
  );
}
