/**
 * Runs an operator's steps on three machines in a random order. Every version of a file that was acknowledged or
 * edited by hand must be current, set aside or deliberately replaced, and the advice of every error must work.
 */
import { fail, ok, strictEqual } from "node:assert/strict";
import type { MountRecord } from "../../../core/service/mounts.ts";
import type { ClientCluster } from "../../support/client_cluster.ts";
import { DirectoryMachine, withMachines } from "../../support/directory_machine.ts";
import { SeededRandom } from "../../support/seeded_random.ts";
import { change, record as recordOf, UNITS } from "./contents.ts";
import { isReplicated, Site } from "./site.ts";

const NAMED = [{ path: "jobs.db", database: "jobs" }];

type Versions = Map<string, string | undefined>;

export function searchOperatorSteps(seed: number, stepCount: number) {
  return withMachines(async (a, b, fixture) => {
    const machines = [a, b, new DirectoryMachine(fixture, 3)];
    const search = new Search(new SeededRandom(seed), fixture, machines);
    try {
      await search.run(stepCount);
    } catch (cause) {
      throw new Error(`Seed ${seed}: ${(cause as Error).message}\n${search.history.slice(-40).join("\n")}`, {
        cause,
      });
    } finally {
      for (const { life } of machines) life.isOver = true;
    }
  });
}

class Search {
  readonly history: string[] = [];
  readonly #sites: Site[];
  #record: MountRecord = { database: "files", excludes: [], named: [] };
  /** What the cluster must have of each replicated unit. */
  #current: Versions = new Map();
  readonly #snapshots: { name: string; record: MountRecord; versions: Versions }[] = [];
  #serial = 0;

  constructor(readonly random: SeededRandom, readonly fixture: ClientCluster, machines: DirectoryMachine[]) {
    this.#sites = machines.map((machine, index) => new Site("ABC"[index]!, machine));
    for (const machine of machines) machine.record = this.#record;
  }

  async run(stepCount: number) {
    const { random } = this;
    await this.#takeOver(this.#sites[0]!);
    for (const unit of UNITS) await this.#write(this.#sites[0]!, unit);
    for (let step = 0; step < stepCount; step++) {
      const site = random.pick(this.#sites);
      await random.pick(this.#stepsFor(site))();
      site.checkSetAside();
      await site.machine.sleep(random.pick([10, 10, 10, 2_500]));
    }
    for (const site of this.#sites) await this.#takeOver(site);
    for (const site of this.#sites) site.checkSetAside();
  }

  #stepsFor(site: Site): (() => Promise<unknown>)[] {
    const write = () => this.#write(site, this.random.pick(UNITS));
    const edit = () => this.#edit(site, this.random.pick(UNITS));
    const takeOver = () => this.#takeOver(site);
    const [stop, crash] = [() => this.#stop(site), () => this.#crash(site)];
    if (site.role === "owner") return [write, write, write, write, stop, crash, () => this.#snapshot()];
    if (site.role === "standby") return [() => site.machine.follow(), takeOver, stop, stop, crash];
    return [
      edit,
      edit,
      edit,
      takeOver,
      takeOver,
      takeOver,
      () => this.#start(site),
      () => this.#uploadWithAdvice(site, this.#record),
      () => this.#setAside(site, this.#record),
      () => this.#touchAll(site),
      () => this.random.pick([() => this.#rollBack(), () => this.#changeOptions(site)])(),
    ];
  }

  async #write(site: Site, unit: string) {
    if (this.#record.named.some(({ path }) => path === unit)) return;
    await change(site.files!, unit, ++this.#serial, this.random);
    await site.files!.guard.sync();
    if (isReplicated(unit, this.#record)) this.#current.set(unit, site.versionOf(unit));
    this.#note(site, `writes ${unit}: ${site.versionOf(unit)}`);
  }

  async #edit(site: Site, unit: string) {
    const { disk, unmounted, record } = site.machine;
    if (!isReplicated(unit, record) || site.versionOf(unit)?.startsWith("corrupt")) return;
    // After a power loss, a database may be missing next to its WAL.
    if (disk.status(unit) === undefined && disk.status(`${unit}-wal`) !== undefined) return;
    const base = (site.edits.get(unit) ?? { base: site.versionOf(unit) }).base;
    await change(unmounted, unit, ++this.#serial, this.random);
    await disk.syncAll();
    site.edits.set(unit, { base, version: site.versionOf(unit) });
    site.isPristine = false;
    this.#note(site, `edits ${unit}: ${site.versionOf(unit)}`);
  }

  /** Runs `chown -R` to the same owner or another, and reboots. Neither is an edit for a mount. */
  async #touchAll(site: Site) {
    const { disk, unmounted } = site.machine;
    const uid = this.random.pick([0, 0, 7]);
    for (const path of disk.paths) await unmounted.change(path, { uid });
    await disk.syncAll();
    disk.bootId = `reboot-${++this.#serial}`;
    this.#note(site, `runs chown -R ${uid}, and reboots`);
  }

  /** Starts a mount as a standby. It may fail only because of local changes, and its advice must then work. */
  async #start(site: Site) {
    const { machine } = site;
    site.useOptions(this.#record);
    const [setAsideCount, hadEdits] = [site.setAsideCount, site.edits.size > 0];
    const start = () => machine.prepare().then(() => site.requireNoLocalDatabase());
    this.#note(site, "starts");
    const error: Error | void = await start().catch((error) => error);
    if (error) {
      this.#note(site, `fails: ${error.message}`);
      await machine.directory.close();
      ok(hadEdits || !site.isPristine, "A mount without local changes does not start");
      const [, verb, deletes] = this.random.pick([
        ...error.message.matchAll(/walraft files (\S+)( --delete)?/g),
      ]);
      if (verb === "upload") await this.#upload(site, this.#record, deletes !== undefined);
      else await this.#setAside(site, this.#record);
      await start();
    } else if (site.isPristine) {
      strictEqual(
        site.setAsideCount,
        setAsideCount,
        `It has set aside files that the cluster had: ${machine.log}`,
      );
    }
    site.role = "standby";
    this.#checkFiles(site);
  }

  async #takeOver(site: Site) {
    const owner = this.#sites.find(({ role }) => role === "owner");
    if (owner !== undefined) await (this.random.chance(0.7) ? this.#stop(owner) : this.#crash(owner));
    if (site.role === "stopped") await this.#start(site);
    this.#note(site, "takes over");
    site.files = await site.machine.own();
    site.role = "owner";
    this.#checkFiles(site);
  }

  async #stop(site: Site) {
    if (site.role === "stopped") return;
    this.#note(site, "stops");
    await site.machine.stop();
    site.role = "stopped";
  }

  async #crash(site: Site) {
    const { machine, files } = site;
    const unit = this.random.pick(["state", "large"]);
    const losesPower = this.random.chance(0.3);
    this.#note(site, `crashes${losesPower ? " and loses power" : ""}`);
    if (site.role === "owner" && machine.disk.status(unit)) {
      await files!.write(unit, 0, recordOf(++this.#serial, 20));
    }
    await machine.crash();
    if (losesPower) machine.disk.losePower(this.random);
    [site.role, site.isPristine] = ["stopped", false];
  }

  async #setAside(site: Site, record: MountRecord) {
    site.useOptions(record);
    this.#note(site, "sets aside");
    await site.machine.setAside();
    this.#checkFiles(site);
  }

  /** Follows each error's advice. An upload may first need `--delete`, and then a set-aside. */
  async #uploadWithAdvice(
    site: Site,
    record: MountRecord,
    mayDelete = false,
    hasSetAside = false,
  ): Promise<void> {
    const error: Error | void = await this.#upload(site, record, mayDelete).catch((error) => error);
    if (!error) return;
    if (error.name === "AssertionError") throw error;
    this.#note(site, `fails: ${error.message}`);
    if (!mayDelete && /pass --delete/.test(error.message)) {
      return this.#uploadWithAdvice(site, record, true, hasSetAside);
    }
    const [, options] = /walraft files set-aside (.*)$/.exec(error.message) ?? [];
    if (options === undefined || hasSetAside) throw error;
    await this.#setAside(site, { ...record, excludes: options.includes("--exclude") ? ["/dir"] : [] });
    await this.#uploadWithAdvice(site, record, false, true);
  }

  async #upload(site: Site, record: MountRecord, mayDelete: boolean) {
    for (const other of this.#sites) await this.#stop(other);
    site.useOptions(record);
    this.#note(site, `uploads${mayDelete ? " with --delete" : ""}`);
    await site.machine.upload(mayDelete);
    for (const unit of UNITS) if (!isReplicated(unit, record)) this.#current.delete(unit);
    for (const [unit, { base, version }] of site.edits) {
      const current = this.#current.get(unit);
      if (!isReplicated(unit, record)) site.edits.delete(unit);
      if (!isReplicated(unit, record) || site.versionOf(unit) !== version) continue;
      ok(
        current === base || current === version,
        `The upload has replaced the unseen version "${current}" of ${unit}`,
      );
      this.#current.set(unit, version);
    }
    this.#record = record;
    this.#checkFiles(site);
  }

  /** Toggles an exclusion or a named database, as the manual says: on the last owner, after stopping every mount. */
  async #changeOptions(site: Site) {
    await this.#takeOver(site);
    await this.#stop(site);
    const { excludes, named } = this.#record;
    let record: MountRecord = { ...this.#record, excludes: excludes.length > 0 ? [] : ["/dir"] };
    if (this.random.chance(0.5)) {
      record = { ...this.#record, named: named.length > 0 ? [] : NAMED };
      if (named.length > 0) {
        for (const path of ["jobs.db/placeholder", "jobs.db"]) await site.machine.unmounted.remove(path);
        await change(site.machine.unmounted, "jobs.db", ++this.#serial, this.random);
      }
    }
    this.#note(site, `changes the options to ${JSON.stringify(record)}`);
    await this.#upload(site, record, false);
  }

  async #snapshot() {
    const name = `snapshot${++this.#serial}`;
    await this.fixture.client.database("files").branch(name);
    this.#snapshots.push({ name, record: this.#record, versions: new Map(this.#current) });
    this.history.push(`${name} is taken`);
  }

  /** Standbys keep running. The named databases stay, because `rollback --with` would change those too. */
  async #rollBack() {
    const candidates = this.#snapshots.filter(({ record }) =>
      record.named.length === this.#record.named.length
    );
    if (candidates.length === 0) return;
    const snapshot = this.random.pick(candidates);
    const { name, record, versions } = snapshot;
    this.#snapshots.splice(this.#snapshots.indexOf(snapshot), 1);
    const hasOtherOptions = record.excludes.length !== this.#record.excludes.length;
    for (const site of this.#sites) if (site.role === "owner" || hasOtherOptions) await this.#stop(site);
    const { client } = this.fixture;
    const restores = this.random.chance(0.5);
    this.history.push(`The files are ${restores ? "restored from" : "rolled back to"} ${name}`);
    if (restores) {
      await client.database("files").restore(await new Response(client.database(name).backup()).bytes());
    } else await client.database("files").rollback({ to: name });
    this.#current = new Map(versions);
    for (const site of this.#sites) site.isPristine = false;
    if (hasOtherOptions) await this.#uploadWithAdvice(this.random.pick(this.#sites), this.#record);
  }

  /** Call after a command that leaves a machine with the cluster's files. */
  #checkFiles(site: Site) {
    for (const unit of UNITS) {
      const [found, expected] = [site.versionOf(unit), this.#current.get(unit)];
      if (isReplicated(unit, site.machine.record) && found !== expected) {
        fail(`${site.name} has the version "${found}" of ${unit}, but the current one is "${expected}"`);
      }
      if (site.edits.get(unit)?.version === found) site.edits.delete(unit);
      else site.expectSetAside(unit);
    }
    site.checkSetAside();
    site.isPristine = true;
  }

  #note(site: Site, text: string) {
    this.history.push(`${site.name} ${text}`);
  }
}
