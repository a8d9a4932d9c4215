import { statementsOf, type StatementText } from "../../common/sql_text.ts";
import type { StreamRequest } from "./messages.ts";

/**
 * Whether requests whose answer never came may have committed something.
 *
 * @param isInTransaction see `Stream.isInTransaction`
 */
export function mayCommit(requests: readonly StreamRequest[], isInTransaction: boolean): boolean {
  const stored = new Map<number, string>();
  let isInside = isInTransaction;
  for (const request of requests) {
    if (request.type === "store_sql") stored.set(request.sql_id, request.sql);
    for (const { sql, sql_id: id } of textsOf(request)) {
      const text = sql ?? stored.get(id ?? -1);
      // Stored earlier, where the stream is: no such text ends the transaction.
      if (text === undefined && !isInside) return true;
      for (const { kind, keyword } of statementsOf(text ?? "")) {
        if (kind === "commit") return true;
        if (kind === "rollback") isInside = false;
        else if (kind.startsWith("begin")) isInside = true;
        else if (!isInside && (kind === "write" || kind === "call" || keyword === "PRAGMA")) return true;
      }
    }
  }
  return false;
}

/**
 * Whether any member can answer them as well as the leader: they are queries, calls, which go on to the leader where they have to, or
 * begin a transaction that only reads.
 */
export function onlyReads(requests: readonly StreamRequest[]): boolean {
  const texts = requests.flatMap(textsOf);
  if (statementsOf(texts[0]?.sql ?? "").next().value?.kind === "begin_read_only") return true;
  const isForAny = (each: StatementText) => isQuery(each) || each.kind === "call";
  return texts.every(({ sql }) => sql !== undefined && statementsOf(sql).every(isForAny)) &&
    !requests.some(({ type }) => type === "store_sql");
}

/** A PRAGMA may change something. */
export function isQuery({ kind, keyword }: StatementText): boolean {
  return kind === "read" && keyword !== "PRAGMA";
}

/** Whether running it may end a transaction, so that what comes after it commits by itself. */
export function endsTransaction(sql: string): boolean {
  return statementsOf(sql).some(({ kind }) => kind === "commit" || kind === "rollback");
}

interface TextOrId {
  readonly sql?: string | undefined;
  readonly sql_id?: number | undefined;
}

export function textsOf(request: StreamRequest): readonly TextOrId[] {
  switch (request.type) {
    case "execute":
      return [request.stmt];
    case "batch":
      return request.batch.steps.map(({ stmt }) => stmt);
    case "sequence":
      return [request];
    default:
      return [];
  }
}
