import { NodeError } from "../base/errors.ts";
import { DATABASE_NAME_PATTERN, LIMITS } from "../base/limits.ts";

/** @throws NodeError `bad_request` if the name is invalid */
export function requireValidName(name: string): void {
  if (DATABASE_NAME_PATTERN.test(name)) return;
  throw new NodeError(
    "bad_request",
    `Cannot use ${JSON.stringify(name)} as a database name: use at most ${LIMITS.databaseNameLengthMax} ` +
      `letters, digits, "_", "-" and ".", and do not start with "-" or "."`,
    { field: "name" },
  );
}
