/** Copies all tokens or revocations from one cluster to another. See `net/client/cluster/fleet_tokens.ts`. */
import { REVOKED_TABLE } from "../../../core/base/tables/revoked_tokens.ts";
import { addingRevocations, addingTokens, type Revocation } from "../../client/cluster/fleet_tokens.ts";
import { readSettings, writeSettings } from "../../client/cluster/settings_rows.ts";
import { accountsProblem, differingAccounts, PAGE_ROWS, tokensOf } from "./differing_accounts.ts";
import { type FleetContext, onEach, type Peer } from "./peers.ts";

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

/**
 * Skips the accounts whose copies differ, with a warning. Call `copyRevocations` for all clusters first, so that a
 * revoked token never works in between.
 */
export async function copyTokens(
  sources: readonly Peer[],
  to: Peer,
  { output }: Pick<FleetContext, "output">,
): Promise<void> {
  const differing = await differingAccounts([...sources, to]);
  const skipped = new Set(differing.map(({ id }) => id));
  await onEach(sources, "copy the tokens of", async (from) => {
    for await (const rows of tokensOf(from)) {
      await writeSettings(to.client, addingTokens(rows.filter(([id]) => !skipped.has(id))), to.call);
    }
  });
  if (differing.length > 0) output.stderr(`Warning: ${accountsProblem(differing)}\n`);
}
