import type { StatementText } from "../../../core/sql_text/statements.ts";

type Kind = Pick<StatementText, "kind" | "keyword">;

/**
 * Implements `RunOptions.endsInRequest`.
 * @param first the statement that begins the transaction
 * @param rest the request's later statements, which are read only as far as necessary
 */
export function endsInRequest(first: Kind, rest: Iterable<Kind>): boolean {
  let hasWritten = first.kind === "write" || first.kind === "call";
  for (const { kind, keyword } of rest) {
    const releases = first.kind === "savepoint" && keyword === "RELEASE";
    if (kind === "commit" || kind === "rollback" || releases) return hasWritten;
    hasWritten ||= kind === "write" || kind === "call";
  }
  return false;
}
