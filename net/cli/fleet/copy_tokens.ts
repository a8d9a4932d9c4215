/** Copies all tokens or revocations from one cluster to another. See `net/client/cluster/fleet_tokens.ts`. */
import { REVOKED_TABLE } from "../../../core/base/tables/revoked_tokens.ts";
import { TOKEN_COLUMNS, type TokenRow } from "../../../core/base/tables/token_table.ts";
import { addingRevocations, addingTokens, type Revocation } from "../../client/cluster/fleet_tokens.ts";
import { readSettings, writeSettings } from "../../client/cluster/settings_rows.ts";
import type { Peer } from "./peers.ts";

/** The number of rows per request. A token's row has a few hundred bytes. */
const PAGE_ROWS = 1_000;

export async function* revocationsOf({ client, call }: Peer): AsyncGenerator<Revocation[]> {
  const select = `SELECT id, created_ms FROM ${REVOKED_TABLE} WHERE (id, created_ms) > (?, ?)
    ORDER BY id, created_ms LIMIT ${PAGE_ROWS}`;
  for (let after: Revocation | undefined = ["", 0]; after !== undefined;) {
    const rows: Revocation[] = await readSettings<Revocation>(client, select, after, call);
    if (rows.length > 0) yield rows;
    after = rows[PAGE_ROWS - 1];
  }
}

export async function copyRevocations(from: Peer, to: Peer): Promise<void> {
  for await (const rows of revocationsOf(from)) {
    await writeSettings(to.client, addingRevocations(rows), to.call);
  }
}

/** Call `copyRevocations` for all clusters first, so that a revoked token never works in between. */
export async function copyTokens(from: Peer, to: Peer): Promise<void> {
  const select = `SELECT ${TOKEN_COLUMNS} FROM tokens WHERE id > ? ORDER BY id LIMIT ${PAGE_ROWS}`;
  for (let after: string | undefined = ""; after !== undefined;) {
    const rows: TokenRow[] = await readSettings<TokenRow>(from.client, select, [after], from.call);
    if (rows.length > 0) await writeSettings(to.client, addingTokens(rows), to.call);
    after = rows[PAGE_ROWS - 1]?.[0];
  }
}
