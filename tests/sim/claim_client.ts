import { NodeError } from "../../core/base/errors.ts";
import type { Node } from "../../core/node/node.ts";
import { counterOf, showCounter } from "../../net/protocols/grpsqlite/change_counter.ts";
import { GrpcError } from "../../net/protocols/grpsqlite/grpc_status.ts";
import { Claim } from "../../net/protocols/grpsqlite/claim.ts";
import { ADMIN } from "../../net/common/principal.ts";
import { changedPages } from "../support/outside_sqlite.ts";
import { Lost } from "./clients.ts";
import type { Machine } from "./sim_cluster.ts";
import type { TransactionSite } from "./transaction_client.ts";

const TIMEOUT_MS = 3_000;
const COMMITS_MAX = 4;

/**
 * Simulates an external SQLite client. The client claims a database and keeps appending to the `list` table,
 * even if the leader changes. After a failed commit, the client rereads the database and continues.
 * @throws NodeError, Lost
 */
export async function runClaim(site: TransactionSite, machine: Machine, database: string): Promise<void> {
  const { clients, random, pause } = site;
  const { life, writers } = machine;
  if (writers === undefined) throw new Lost();
  const ask = <T>(request: (node: Node) => Promise<T>): Promise<T> =>
    machine.life === life ? clients.ask(machine, request) : Promise.reject(new Lost());
  const request = { database, holder: "a simulated program", principal: JSON.stringify(ADMIN) };
  const claim = await ask(() => Claim.open(request, writers));
  try {
    for (let count = random.integer(1, COMMITS_MAX); count > 0 && !claim.isLost; count--) {
      await appendOnce(site, ask, claim).catch((error) => {
        const isResponse = error instanceof GrpcError ||
          (error instanceof NodeError && error.code !== "internal");
        if (!isResponse) throw error;
      });
      await pause(random.integer(0, 200));
    }
  } finally {
    await ask(() => claim.close());
  }
}

async function appendOnce(
  { history }: TransactionSite,
  ask: <T>(request: (node: Node) => Promise<T>) => Promise<T>,
  claim: Claim,
): Promise<void> {
  const { database } = claim;
  const index = await ask(() => claim.settledIndex());
  const view = await ask((node) => node.openPages(database, index, TIMEOUT_MS));
  const file = await ask(() => view.read(1, view.pageCount)).finally(() => view.close());
  showCounter(claim.counterAt(view.index), file, 0);
  const value = history.nextValue();
  const writes = changedPages(file, `INSERT INTO list (item) VALUES (${value})`)
    .map(({ pageNumber, bytes }) => ({ offset: (pageNumber - 1) * claim.pageSize, data: bytes }));
  if (!claim.isNextOf(writes)) throw new Error(`A mount at ${index} is followed by ${counterOf(writes)}`);
  const write = history.ask({ database, kind: "append", key: "", value });
  history.answer(write, "unknown");
  await ask(() => claim.commit(claim.index, writes));
  history.answer(write, "ok", claim.index);
}
