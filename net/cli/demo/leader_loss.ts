import { connect } from "../../client/mod.ts";
import { outgoingFetch } from "../../common/fetch/proxy_bypass.ts";
import { type DevelopmentCluster, sleep } from "../cluster/development_cluster.ts";

interface LeaderLoss {
  readonly name: string;
  readonly nextLeader: string;
  /** The time between killing the leader and the commit of the next write. */
  readonly nextWriteMs: number;
}

/** Kills the leader with SIGKILL, then retries a write until a new leader commits it. */
export async function killLeader(cluster: DevelopmentCluster, database: string): Promise<LeaderLoss> {
  const client = connect(cluster.urls, { fetch: outgoingFetch });
  const leaderName = async (): Promise<string> => {
    const { members, leaderId } = await client.cluster();
    const leader = members.find((member) => member.id === leaderId);
    if (leader === undefined) throw new Error("The demo cluster has no leader");
    return cluster.nameOf(leader.httpAddress);
  };
  const name = await leaderName();
  const others = cluster.urls.filter((url) => cluster.nameOf(new URL(url).host) !== name);
  const startMs = performance.now();
  // `kill` sends the signal synchronously, so the write can start without waiting for the node's processes to
  // exit.
  const killed = cluster.kill(name);
  await connect(others, { fetch: outgoingFetch }).database(database).execute(
    "INSERT INTO visit (city) VALUES ('Lisbon')",
  );
  const nextWriteMs = Math.round(performance.now() - startMs);
  await killed;
  return { name, nextWriteMs, nextLeader: await leaderName() };
}

/** Kills the leader of a running demo on request, and restarts it after a delay. */
export class Outage {
  readonly #cluster: DevelopmentCluster;
  readonly #database: string;
  readonly #downtimeMs: number;
  readonly #signal: AbortSignal;
  readonly #print: (text: string) => void;
  #isInFlight = false;

  /** @param downtimeMs how long the node stays down, so that the user can see the outage */
  constructor(
    cluster: DevelopmentCluster,
    database: string,
    downtimeMs: number,
    signal: AbortSignal,
    print: (text: string) => void,
  ) {
    this.#cluster = cluster;
    this.#database = database;
    this.#downtimeMs = downtimeMs;
    this.#signal = signal;
    this.#print = print;
  }

  async begin(): Promise<void> {
    if (this.#isInFlight) {
      this.#print("One node is already down; killing a second would leave no quorum");
      return;
    }
    this.#isInFlight = true;
    try {
      const { name, nextWriteMs, nextLeader } = await killLeader(this.#cluster, this.#database);
      this.#print(
        `Killed the leader, ${name}; the next write took ${nextWriteMs} ms, and ${nextLeader} is the new leader`,
      );
      await sleep(this.#downtimeMs, this.#signal);
      if (this.#signal.aborted) return;
      await this.#cluster.startAgain(name);
      this.#print(`${name} is back and has caught up`);
    } catch (error) {
      if (!this.#signal.aborted) this.#print(String(error));
    } finally {
      this.#isInFlight = false;
    }
  }
}
