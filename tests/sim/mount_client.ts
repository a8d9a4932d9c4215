import { NodeError } from "../../core/base/errors.ts";
import type { Node } from "../../core/node/node.ts";
import { counterOf, showCounter } from "../../net/protocols/grpsqlite/change_counter.ts";
import { GrpcError } from "../../net/protocols/grpsqlite/grpc_status.ts";
import { Mount } from "../../net/protocols/grpsqlite/mount.ts";
import { ADMIN } from "../../net/common/principal.ts";
import { changedPages } from "../support/outside_sqlite.ts";
import { Lost } from "./clients.ts";
import type { Machine } from "./sim_cluster.ts";
import type { TransactionSite } from "./transaction_client.ts";

const TIMEOUT_MS = 3_000;
const COMMITS_MAX = 4;

/**
 * Simulates an external SQLite client. The client mounts a database and keeps appending to the `list` table,
 * even if the leader changes. After a failed commit, the client rereads the database and continues.
 * @throws NodeError, Lost
 */
export async function runMount(site: TransactionSite, machine: Machine, database: string): Promise<void> {
  const { clients, random, pause } = site;
  const { life, writers } = machine;
  if (writers === undefined) throw new Lost();
  const ask = <T>(request: (node: Node) => Promise<T>): Promise<T> =>
    machine.life === life ? clients.ask(machine, request) : Promise.reject(new Lost());
  const request = { database, holder: "a simulated program", principal: JSON.stringify(ADMIN) };
  const mount = await ask(() => Mount.open(request, writers));
  try {
    for (let count = random.integer(1, COMMITS_MAX); count > 0 && !mount.isLost; count--) {
      await appendOnce(site, ask, mount).catch((error) => {
        const isResponse = error instanceof GrpcError ||
          (error instanceof NodeError && error.code !== "internal");
        if (!isResponse) throw error;
      });
      await pause(random.integer(0, 200));
    }
  } finally {
    await ask(() => mount.close());
  }
}

async function appendOnce(
  { history }: TransactionSite,
  ask: <T>(request: (node: Node) => Promise<T>) => Promise<T>,
  mount: Mount,
): Promise<void> {
  const { database } = mount;
  const index = await ask(() => mount.settledIndex());
  const view = await ask((node) => node.openPages(database, index, TIMEOUT_MS));
  const file = await ask(() => view.read(1, view.pageCount)).finally(() => view.close());
  showCounter(mount.counterAt(view.index), file, 0);
  const value = history.nextValue();
  const writes = changedPages(file, `INSERT INTO list (item) VALUES (${value})`)
    .map(({ pageNumber, bytes }) => ({ offset: (pageNumber - 1) * mount.pageSize, data: bytes }));
  if (!mount.isNextOf(writes)) throw new Error(`A mount at ${index} is followed by ${counterOf(writes)}`);
  const write = history.ask({ database, kind: "append", key: "", value });
  history.answer(write, "unknown");
  await ask(() => mount.commit(mount.index, writes));
  history.answer(write, "ok", mount.index);
}
