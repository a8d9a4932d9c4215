/**
 * Keeps tokens equal in the clusters of a fleet. Each cluster has its own copy of every token and of every
 * revocation. A revocation is never removed and always wins, so the copies can be merged in any order.
 */
import {
  CREATE_REVOKED,
  IS_REVOKED,
  REVOKED_TABLE,
  revokeToken,
} from "../../../core/base/tables/revoked_tokens.ts";
import { CREATE_TOKENS, TOKEN_COLUMNS, type TokenRow } from "../../../core/base/tables/token_table.ts";
import type { Client } from "../client.ts";
import type { CallOptions, SqlStatement } from "../mod.ts";
import { WalraftError } from "../walraft_error.ts";
import { Visit } from "./fleet_visit.ts";
import { givenRows, readSettings, writeSettings } from "./settings_rows.ts";
import type { NewToken, TokenInfo } from "./token_types.ts";

export type Revocation = readonly [id: string, createdMs: number];

/** A write that starts with `CREATE_REVOKED` cannot be lost in a concurrent restore of the settings. */
const CREATE: readonly SqlStatement[] = [{ sql: CREATE_REVOKED }, { sql: CREATE_TOKENS }];

/** Returns the statements that add the tokens, except for those that the cluster has or has revoked. */
export function addingTokens(rows: readonly TokenRow[]): SqlStatement[] {
  const given = `SELECT * FROM (${givenRows(TOKEN_COLUMNS)}) WHERE NOT ${IS_REVOKED}`;
  const sql = `INSERT OR IGNORE INTO tokens (${TOKEN_COLUMNS}) ${given}`;
  return [...CREATE, { sql, params: [JSON.stringify(rows)] }];
}

export function addingRevocations(rows: readonly Revocation[]): SqlStatement[] {
  const [given, params] = [givenRows("id, created_ms"), [JSON.stringify(rows)]];
  return [
    ...CREATE,
    { sql: `INSERT OR IGNORE INTO ${REVOKED_TABLE} ${given}`, params },
    { sql: `DELETE FROM tokens WHERE (id, created_ms) IN (${given})`, params },
  ];
}

/** If a cluster is missed, the secret is never returned, and the token is revoked where that is possible. */
export async function createFleetToken(
  client: Client,
  request: NewToken,
  options: CallOptions,
): Promise<{ id: string; token: string }> {
  const visit = new Visit(client, options, true);
  const home = (await visit.next())[0]!.client;
  const created = await home.createToken(request, options);
  const select = `SELECT ${TOKEN_COLUMNS} FROM tokens WHERE id = ?`;
  const rows = await readSettings<TokenRow>(home, select, [created.id], options);
  const reached = await visit.all(async (each) => {
    if (each !== home) await writeSettings(each, addingTokens(rows), options);
  });
  if (visit.missed.size === 0) return created;
  const undo = addingRevocations(rows.map((row) => [row[0], row[5]]));
  await Promise.allSettled(reached.map((each) => writeSettings(each.client, undo, options)));
  throw visit.failure("create a token", "no token was issued; try again when every cluster is available");
}

/** Lists the tokens that work in at least one cluster. */
export async function listFleetTokens(client: Client, options: CallOptions): Promise<TokenInfo[]> {
  const visit = new Visit(client, options);
  const tokens = (await visit.all((each) => each.tokens(options))).flatMap(({ result }) => result);
  if (visit.missed.size > 0) {
    throw visit.failure("list the tokens", "try again when every cluster is available");
  }
  const unique = new Map(
    tokens.toReversed().map((token) => [`${token.created.getTime()} ${token.id}`, token]),
  );
  return [...unique.values()].sort((a, b) => +a.created - +b.created || (a.id < b.id ? -1 : 1));
}

/** A cluster that lacks the token also stores the revocation, because a move may be about to copy the token. */
export async function revokeFleetToken(client: Client, id: string, options: CallOptions): Promise<void> {
  const visit = new Visit(client, options, true);
  const statements = [
    ...CREATE,
    ...revokeToken(id).map(({ sql, parameters }) => ({ sql, params: parameters })),
    { sql: `SELECT created_ms FROM ${REVOKED_TABLE} WHERE id = ?`, params: [id] },
  ];
  const reached = await visit.all(async (each) => {
    const { results } = await writeSettings(each, statements, options);
    return results.at(-1)!.rows.map((row) => Number(row.created_ms));
  });
  const times = [...new Set(reached.flatMap(({ result }) => result))];
  const complete = addingRevocations(times.map((createdMs) => [id, createdMs]));
  await visit.each(
    reached.filter(({ result }) => result.length < times.length),
    (each) => writeSettings(each, complete, options),
  );
  if (visit.missed.size > 0) {
    throw visit.failure(`revoke token ${id}`, "the token may still work there, so revoke it again");
  }
  if (times.length > 0) return;
  throw new WalraftError({
    code: "not_found",
    message: `There is no token ${id}; run "walraft token list" to see existing tokens`,
    retry: "never",
    mayHaveCommitted: false,
    status: 404,
  });
}
