import type { Statement } from "./values.ts";

/** Estimates the memory that the statements occupy, in bytes. */
export function statementsSize(statements: readonly Statement[]): number {
  return statements.reduce((bytes, statement) => bytes + statementSize(statement), 0);
}

export function statementSize({ sql, parameters, caller }: Statement): number {
  let bytes = sql.length + (typeof caller?.user === "object" ? caller.user.claims.length : 0);
  for (const value of Array.isArray(parameters) ? parameters : Object.values(parameters)) {
    if (typeof value === "string" || value instanceof Uint8Array) bytes += value.length;
    bytes += 16;
  }
  return bytes;
}
