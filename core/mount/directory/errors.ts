import { NodeError } from "../../base/errors.ts";
import { type Path, textOfPath } from "./stored_format.ts";

const PATHS_NAMED = 5;

/** A problem that only an operator can solve. Its message continues "Cannot mount DIRECTORY: ". */
export class DirectoryError extends Error {}

/** Another program has changed a file without passing through the mount. */
export class ChangedUnderneath extends Error {
  constructor(path: Path) {
    super(`${textOfPath(path)} was changed underneath the mount`);
  }
}

export type RejectionReason =
  | "no space"
  | "not replicated"
  | "changed underneath"
  | "standby"
  | "file too large"
  | "path too long"
  | "too many paths to move";

/** An application's operation was not carried out. The reason selects its error number. */
export class Rejection extends Error {
  constructor(readonly reason: RejectionReason, message: string) {
    super(message);
  }
}

export function isFull(error: unknown): boolean {
  return error instanceof NodeError && (error.code === "database_full" || error.code === "disk_full");
}

/** Names the first few paths for a message. */
export function listed(paths: readonly Path[]): string {
  const first = paths.slice(0, PATHS_NAMED).map(textOfPath).join(", ");
  return paths.length > PATHS_NAMED ? `${first} and ${paths.length - PATHS_NAMED} more` : first;
}
