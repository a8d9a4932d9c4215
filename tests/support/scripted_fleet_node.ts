/** The ports of `core/group/fleet` for one node, with real placements and databases but without Raft or SQLite. */
import { Buffer } from "node:buffer";
import { NodeError } from "../../core/base/errors.ts";
import type { FleetReport } from "../../core/group/call_types.ts";
import type { Completeness, FleetDeps } from "../../core/group/fleet/fleet_deps.ts";
import { FleetStore, type OwnerRecord, StoreIncomplete } from "../../core/group/fleet/fleet_store.ts";
import type { Database, View } from "../../core/pages/database.ts";
import { encodeFleet } from "../../core/pages/entry_body.ts";
import type { FleetChange, FleetCluster, Placement, Roster } from "../../core/pages/placements.ts";
import { CallScript, ScriptedStore } from "./call_script.ts";
import { EntryStore } from "./entry_store.ts";
import { SeededRandom } from "./seeded_random.ts";

export type ClusterStates = Record<string, FleetCluster["state"]>;

export const ARRIVAL = { from: "b", index: 1, wallMs: 5 };
/** The ID of a cluster that was recovered from cluster a. */
export const RECOVERED_ID = `${"a".repeat(31)}b`;
export const SUSPENDED = (): NodeError => new NodeError("fleet_unavailable", "it is suspended");

/** @param name one hexadecimal digit */
export function clusterOf(name: string, state: FleetCluster["state"] = "member"): FleetCluster {
  return { name, clusterId: name.repeat(32), urls: [`http://${name}`], state, range: 0 };
}

export function rosterOf(states: ClusterStates, revision = 1): Roster {
  const clusters = Object.entries(states).map(([name, state]) => clusterOf(name, state));
  return { id: "fleet", revision, clusters };
}

/** Returns a placement of the database `shop`. */
export function shop(state: Placement["state"], epoch: number, cluster: string, more = {}): Placement {
  return { name: "shop", state, epoch, cluster, ...more };
}

/** The leader of cluster a. Its script has the store's requests and the calls to the other ports. */
export class ScriptedFleetNode extends EntryStore {
  readonly script = new CallScript();
  readonly objects = new ScriptedStore(this.script);
  readonly shared = new FleetStore(this.objects, this.clock);
  readonly placements = this.store.placements;
  readonly events: Record<string, unknown>[] = [];
  readonly driver = { role: "leader", term: 1, raft: this.#raft(), schedule: () => {} };
  readonly known = { current: { members: [{ id: 1 }] }, isSpare: false, httpAddressOf: () => "a:1" };
  /** The other nodes' responses to `fleet_report`. */
  readonly reports = new Map<number, FleetReport>();
  readonly archive: { archiver?: object; status?: { problem?: string }; otherOwner: () => Promise<unknown> } =
    {
      otherOwner: () => Promise.resolve(undefined),
    };
  /** A test sets `loss` to make the store count as incomplete. */
  readonly completeness: Completeness & { loss?: string } = {
    isInDoubt: false,
    require: () => {
      const { loss } = this.completeness;
      return loss === undefined ? Promise.resolve() : Promise.reject(new StoreIncomplete("memory", loss));
    },
    decide: (...given) => this.completeness.require().then(() => this.shared.decide(...given)),
    report: (reason) => new StoreIncomplete("memory", this.completeness.loss = reason),
  };
  readonly fence = {
    claims: undefined,
    isBeingWritten: (): boolean => false,
    closeWriter: ({ name }: Database, { code }: NodeError) => this.script.call(`closeWriter ${name} ${code}`),
    place: (change: FleetChange) => this.#place(change),
  };
  usedNames: string[] = [];
  readonly deps: FleetDeps;

  constructor(clusterId = "a".repeat(32), seed = 1) {
    super();
    this.placements.suspension = () => undefined;
    const { archive, clock, driver, known, script, shared, store } = this;
    this.deps = {
      ...{
        archive,
        clock,
        clusterId,
        completeness: this.completeness,
        driver,
        known,
        nodeId: 1,
        random: new SeededRandom(seed),
        shared,
        store,
      },
      events: { event: (name: string, facts: object) => this.events.push({ name, ...facts }) },
      log: {
        lastIndex: () => this.lastIndex,
        hashAt: (index: number) => index > 0 ? 100 + index : undefined,
      },
      calls: { to: (id: number) => script.call(`report ${id}`).then(() => this.reports.get(id)) },
      reads: this.#reads(),
      pool: this.#pool(),
      reserve: { isFull: false },
      writes: {
        catalog: this.#catalog(),
        changeSettings: ([first]: { sql: string }[]) => script.call(`changeSettings ${first!.sql}`),
        confirmTip: () => this.#confirmTip(),
      },
      storage: {
        checkpoints: { checkpoint: () => {} },
        install: {
          skipTo: (index: number) =>
            script.call("skipTo").then(() => (this.lastIndex = index - 1, this.log({}), true)),
        },
      },
      systemTables: { addFrom: ({ name }: Database) => script.call(`addFrom ${name}`) },
      retirement: { afterDrop: (name: string, index: number) => script.call(`afterDrop ${name} ${index}`) },
    } as unknown as FleetDeps;
  }

  /** Returns a node whose Raft log and store have the first roster. */
  static async inFleet(
    states: ClusterStates = { a: "member", b: "member", c: "left" },
    clusterId?: string,
  ): Promise<ScriptedFleetNode> {
    const node = new ScriptedFleetNode(clusterId);
    const roster = rosterOf(states);
    node.log({ membership: { cluster: "a", roster } });
    await node.addRosters(roster);
    return node;
  }

  async addRosters(...rosters: Roster[]): Promise<void> {
    for (const roster of rosters) await this.shared.addRoster(roster);
    this.script.take();
  }

  /** Stores the owner records of a name, from epoch 0 onward. */
  async addOwners(owners: readonly (string | OwnerRecord)[], name = "shop"): Promise<void> {
    for (const [epoch, owner] of owners.entries()) {
      await this.shared.decide(name, epoch, typeof owner === "string" ? { cluster: owner } : owner);
    }
    this.script.take();
  }

  async owners(name = "shop"): Promise<string[]> {
    return (await this.shared.recordsFrom(name, 0)).map(({ cluster }) => cluster);
  }

  log(change: FleetChange, publishes = true): void {
    this.append(encodeFleet({ change, wallMs: this.clock.wallMs() }), publishes);
  }

  place(placement: Placement | undefined, publishes = true): void {
    if (placement !== undefined) this.log({ placements: [placement] }, publishes);
  }

  /** The published placement of `shop`. */
  get shop(): Placement | undefined {
    return this.placements.at("shop", this.store.publishedIndex);
  }

  #raft() {
    const lastIndex = (): number => this.lastIndex;
    return {
      seal: () => true,
      get lastIndex() {
        return lastIndex();
      },
    };
  }

  #requireLeader(): void {
    if (this.driver.role !== "leader") throw new NodeError("not_leader", "This node is a follower");
  }

  async #confirmTip(): Promise<void> {
    this.#requireLeader();
    await this.script.call("confirmTip");
    this.publish();
  }

  async #place(change: FleetChange): Promise<void> {
    this.#requireLeader();
    this.log(change, false);
    await this.script.call("place");
    this.publish();
  }

  #reads() {
    return {
      catchUp: () => this.script.call("catchUp"),
      reach: (_: string, index: number) => this.script.call(`reach ${index}`),
      copied: (name: string) => this.script.call(`copied ${name}`),
      find: (name: string) => this.store.find(name),
      onEachPublish: (listener: () => void) => {
        this.onPublish.add(listener);
        return () => this.onPublish.delete(listener);
      },
    };
  }

  #pool() {
    const read = async (view: View, numbers: number[]): Promise<Uint8Array> => {
      await this.script.call("readPages");
      return new Uint8Array(Buffer.concat(numbers.map((number) => this.page(view, number))));
    };
    const rows = (): string => `"rows":${JSON.stringify(this.usedNames.map((name) => ({ name })))}`;
    return {
      read: () => ({ bytes: new TextEncoder().encode(rows()) }),
      pages: {
        readPages: (view: View, first: number, length: number) =>
          read(view, Array.from({ length }, (_, at) => first + at)),
        readVersions: (view: View, versions: { pageNumber: number }[]) =>
          read(view, versions.map(({ pageNumber }) => pageNumber)),
      },
    };
  }

  #catalog() {
    const { script, store } = this;
    return {
      fence: this.fence,
      beginMove: (name: string, pageSize: number) =>
        script.call("beginMove").then(() => this.create(name, { pageSize, staged: true })),
      storeMoved: (_: number, body: Uint8Array) => script.call("storeMoved").then(() => this.append(body)),
      stagedOrThrow: (id: number) => {
        const copy = store.staged().find((each) => each.id === id && each.droppedAt === undefined);
        if (copy === undefined) throw new NodeError("database_not_found", "The copy is gone");
        return copy;
      },
      abortImport: (id: number) => script.call("abortImport").then(() => this.drop({ id })),
      finishMove: async (copy: Database, placement: Placement) => {
        await this.#place({ placements: [placement] });
        return placement.state === "here" ? this.activate(copy) : this.drop(copy);
      },
      dropSuperseded: async (name: string, epoch: number) => {
        await script.call(`dropSuperseded ${name} ${epoch}`);
        const copy = store.find(name);
        return copy && this.drop(copy);
      },
    };
  }
}
