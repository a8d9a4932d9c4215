/** What happens to a simulated fleet's store, and finally to one of its clusters. README.md lists the checks. */
import { FleetStore, type Ownership } from "../../core/group/fleet/fleet_store.ts";
import type { StoredObject } from "../support/memory_object_store.ts";
import type { SimDisk } from "../support/sim_disk.ts";
import { restoredFile } from "./check_archive.ts";
import { FLEET_DATABASES, type FleetClients, NEW_DATABASES, writeOf } from "./fleet_clients.ts";
import type { FleetOperator } from "./fleet_operator.ts";
import type { SimCluster } from "./sim_cluster.ts";
import { codeOf, type SimFleet, TIMEOUT_MS } from "./sim_fleet.ts";

/** Every leader scans the store within this time. */
const SCAN_MS = 1_000;

/** A copy of one machine's disk. */
export interface Image {
  readonly disk: SimDisk;
  /** The highest log index in the image. */
  readonly index: number;
}

export class FleetDisasters {
  readonly #fleet: SimFleet;
  readonly #clients: FleetClients;
  readonly #operator: FleetOperator;

  constructor(fleet: SimFleet, clients: FleetClients, operator: FleetOperator) {
    this.#fleet = fleet;
    this.#clients = clients;
    this.#operator = operator;
  }

  records(database: string): Promise<Ownership[]> {
    return new FleetStore(this.#fleet.store.memory, this.#fleet.clock).recordsFrom(database, 0);
  }

  /** Whether every cluster has committed a mark that the backup lacks. Only such a restore is detected in time. */
  isOutdated(backup: ReadonlyMap<string, StoredObject>): boolean {
    const marks = [...backup.keys()].filter((object) => object.startsWith("marks/"));
    return this.#fleet.names.every((name) => {
      const store = this.#fleet.leaderOf(name)?.options.store;
      const mark = store?.placements.membership(store.publishedIndex)?.mark ?? 0;
      return marks.map((object) => object.split("/")).every(([, cluster, number]) =>
        mark > (cluster === name ? Number(number) : 0)
      );
    });
  }

  /** Removes an owner record and any share of the other objects. Every cluster must notice, and create nothing. */
  async loseObjects(): Promise<void> {
    const fleet = this.#fleet;
    const { random, store } = fleet;
    const share = random.pick([0, 0.1, 0.5, 1]);
    const kept = new Map([...store.memory.objects].filter(() => !random.chance(share)));
    kept.delete(`claims/${random.pick(["one", "two"])}`);
    store.restore(kept);
    fleet.count("store loses objects");
    await fleet.until(
      "notice the loss",
      () => fleet.names.every((name) => fleet.leaderOf(name)?.fleet?.storeProblem),
    );
    await fleet.wait(SCAN_MS);
    for (const database of FLEET_DATABASES) {
      const outcomes: string[] = [];
      for (const name of fleet.names) {
        outcomes.push(
          await fleet.finish("respond", this.#clients.read(database, name).then(() => "ok", codeOf)),
        );
      }
      if (outcomes.filter((outcome) => outcome === "ok").length === 1) continue;
      throw new Error(`With an incomplete store, the reads of ${database} ended with ${outcomes}`);
    }
    for (const name of fleet.names) {
      const database = random.pick(NEW_DATABASES);
      await fleet.finish("respond", this.#clients.writeNew(database, name).catch(codeOf));
    }
    // The repair must also work on a cluster that cannot pass its check at startup.
    const restarted = fleet.clusters.get(random.pick(fleet.names))!;
    if (random.chance(0.3)) { for (const machine of restarted.machines) restarted.kill(machine); }
  }

  /** Old images have lost writes. But they must not revive a database that has left, or left and returned. */
  async startFromImages(name: string, images: readonly Image[]): Promise<void> {
    const fleet = this.#fleet;
    const cluster = fleet.clusters.get(name)!;
    cluster.forgetPromises();
    for (const [at, machine] of cluster.machines.entries()) {
      cluster.kill(machine);
      machine.disk = images[at]!.disk;
    }
    if (fleet.plan.fleet?.ending === "disks_of_different_ages") await this.#electWithNewest(cluster, images);
    await fleet.until("start from old disks", () => fleet.isReady);
    const index = Math.max(...images.map((image) => image.index));
    for (const database of FLEET_DATABASES) {
      const request = writeOf(database, ["DELETE FROM ballast"]);
      const outcome = await fleet.outcome(() => fleet.ask(name, (service) => service.write(request)));
      const records = await this.records(database);
      const arrival = records.findLast((record) => record.cluster === name && record.arrival)?.arrival;
      // The image may or may not have an arrival that was in progress.
      const allowed = records.at(-1)!.cluster !== name ? ["database_moved"] : [
        ...records.some((record) => record.cluster !== name) ? ["data_damaged"] : [],
        ...(arrival?.index ?? 0) < index ? ["ok"] : [],
      ];
      if (!allowed.includes(outcome)) {
        throw new Error(`A write to ${database} on old disks ended with ${outcome}`);
      }
      fleet.count(`old image ${outcome}`);
    }
  }

  /** Nodes with older disks could elect a leader among themselves, and fork the Raft log. No fleet can help that. */
  async #electWithNewest(cluster: SimCluster, images: readonly Image[]): Promise<void> {
    const indexes = images.map(({ index }) => Number.isFinite(index) ? index : 0);
    const newest = indexes.indexOf(indexes.reduce((highest, each) => Math.max(highest, each)));
    const ids = cluster.machines.filter((_, at) => at !== newest).map(({ memberId }) => memberId);
    // The spare comes last, and has no vote.
    const links = newest < this.#fleet.plan.machines
      ? ids.flatMap((a) => ids.map((b) => cluster.network.link(a, b)))
      : [];
    // The image of a stopped machine may be the newest.
    this.#fleet.wipesForks = true;
    for (const link of links) link.cut = true;
    await this.#fleet.until("elect a leader on old disks", () => cluster.leaders.length > 0);
    for (const link of links) link.cut = false;
  }

  /** Replaces a cluster, and restores it from its archive. No listing may omit a database meanwhile. */
  async replace(name: string): Promise<void> {
    const fleet = this.#fleet;
    const lost = fleet.clusters.get(name)!;
    await fleet.until("archive its databases", () => {
      const { archive, options } = fleet.leaderOf(name) ?? {};
      const archivedIndex = archive?.archiver?.archivedIndex ?? -1;
      return options?.store.list({}).every((each) =>
        Math.max(each.published, each.visibleFrom!) <= archivedIndex
      ) === true;
    });
    await lost.stopAll();
    await fleet.start(name);
    const run = this.#operator.steps(name);
    await fleet.succeed(
      "The replacement",
      () => run("replace", { cluster: name, urls: [`http://${name}`], restores: true }),
    );
    for (const each of fleet.names) await fleet.finish("refresh", this.#operator.steps(each)("refresh", {}));
    const expected = [...FLEET_DATABASES, ...this.#clients.creators.keys()];
    const list = async (): Promise<void> => {
      const listed = await fleet.client(fleet.random.pick(fleet.names), 2).databases();
      const missing = expected.filter((database) => !listed.some((each) => each.name === database));
      if (missing.length > 0) throw new Error(`A listing of the fleet omits ${missing}`);
    };
    // The databases that have moved come first, because the fleet knows that they are missing.
    for (const database of [...FLEET_DATABASES, ...NEW_DATABASES]) {
      const file = await restoredFile(lost.ownArchive!.memory, { database, into: "db" });
      if (file === undefined || (await this.records(database)).at(-1)!.cluster !== name) continue;
      await fleet.finish(
        "respond",
        list().catch((error) => fleet.count(`listing ${codeOf(error, "data_damaged")}`)),
      );
      await fleet.succeed(
        `The restore of ${database}`,
        () => fleet.ask(name, (service) => service.restore(database, chunksOf(file), TIMEOUT_MS)),
      );
    }
    await fleet.succeed("The end of the restore", () => run("restoring", { isRestoring: false }));
    await fleet.succeed("A listing after the restore", list);
    fleet.count("replacement");
  }
}

async function* chunksOf(file: Uint8Array): AsyncGenerator<Uint8Array> {
  yield file.slice();
}
