/** Finds the MySQL accounts whose copies differ between clusters. No command may choose between such copies. */
import { setTimeout as sleep } from "node:timers/promises";
import { accountDifferences, TOKEN_COLUMNS, type TokenRow } from "../../../core/base/tables/token_table.ts";
import { readSettings } from "../../client/cluster/settings_rows.ts";
import { onEach, type Peer } from "./peers.ts";

export interface DifferingAccount {
  readonly id: string;
  /** The copy in each cluster that has one. */
  readonly copies: ReadonlyMap<string, TokenRow>;
  /** See `accountDifferences`. */
  readonly differences: readonly string[];
}

export interface ComparedAccount extends DifferingAccount {
  /** The members that have no copy. */
  readonly missingFrom: readonly string[];
}

export const ACCOUNTS_ADVICE: string = "run the intended ALTER USER, GRANT or REVOKE statement again, " +
  "or remove the user with walraft token revoke";
/** An account statement reaches all clusters within this time. Its copies differ until then. */
export const STATEMENT_MS = 1_000;
/** The number of rows per request. A token's row has a few hundred bytes. */
export const PAGE_ROWS = 1_000;
/** The number of accounts in one message. */
const NAMED_MAX = 5;

export async function* tokensOf({ client, call }: Peer, condition = "true"): AsyncGenerator<TokenRow[]> {
  const select =
    `SELECT ${TOKEN_COLUMNS} FROM tokens WHERE id > ? AND ${condition} ORDER BY id LIMIT ${PAGE_ROWS}`;
  for (let after: string | undefined = ""; after !== undefined;) {
    const rows: TokenRow[] = await readSettings<TokenRow>(client, select, [after], call);
    if (rows.length > 0) yield rows;
    after = rows[PAGE_ROWS - 1]?.[0];
  }
}

/**
 * Returns the accounts that differ, or that one of the `members` lacks. It reports only what outlasts a statement in
 * progress.
 */
export async function differingAccounts(
  peers: readonly Peer[],
  members: readonly string[] = [],
): Promise<ComparedAccount[]> {
  if (peers.length < 2) return [];
  const earlier = new Map((await compare(peers, members)).map((account) => [account.id, account]));
  if (earlier.size === 0) return [];
  await sleep(STATEMENT_MS);
  return (await compare(peers, members)).filter((account) =>
    (["differences", "missingFrom"] as const).some((list) =>
      account[list].some((part) => earlier.get(account.id)?.[list].includes(part))
    )
  );
}

async function compare(peers: readonly Peer[], members: readonly string[]): Promise<ComparedAccount[]> {
  const accounts = new Map<string, Map<string, TokenRow>>();
  await onEach(peers, "read the MySQL users of", async (peer) => {
    for await (const rows of tokensOf(peer, "instr(id, '@')")) {
      for (const row of rows) accounts.getOrInsert(row[0], new Map()).set(peer.name, row);
    }
  });
  return [...accounts].map(([id, copies]) => ({
    id,
    copies,
    differences: accountDifferences([...copies.values()]),
    missingFrom: members.filter((name) => !copies.has(name)).sort(),
  }))
    .filter(({ differences, missingFrom }) => differences.length + missingFrom.length > 0)
    .sort((a, b) => a.id < b.id ? -1 : 1);
}

export function differenceText({ id, copies, differences }: DifferingAccount): string {
  return `the MySQL user ${id} differs between clusters ${[...copies.keys()].sort().join(", ")} in its ${
    differences.join(" and ")
  }`;
}

/** Describes the accounts, and how to make their copies equal. */
export function accountsProblem(accounts: readonly DifferingAccount[]): string {
  const more = accounts.length > NAMED_MAX ? [`walraft fleet lists ${accounts.length - NAMED_MAX} more`] : [];
  return [...accounts.slice(0, NAMED_MAX).map(differenceText), ...more, ACCOUNTS_ADVICE].join("; ");
}
