/** One machine of the search, with what its operator has done to its directory. */
import { ok } from "node:assert/strict";
import type { MountRecord } from "../../../core/service/mounts.ts";
import type { DirectoryMachine } from "../../support/directory_machine.ts";
import type { GuardedFiles } from "../../support/guarded_files.ts";
import { isFile, UNITS, versionOf } from "./contents.ts";

/** A unit that was changed by hand, with its versions before the first such change and after the last. */
export interface Edit {
  readonly base: string | undefined;
  readonly version: string | undefined;
}

export function isReplicated(unit: string, { excludes, named }: MountRecord) {
  return !named.some(({ path }) => path === unit) &&
    !excludes.some((pattern) => `/${unit}/`.startsWith(`${pattern}/`));
}

export class Site {
  role: "stopped" | "standby" | "owner" = "stopped";
  /** Set while it is the owner. */
  files: GuardedFiles | undefined;
  readonly edits = new Map<string, Edit>();
  /** Whether nothing has happened since its last command that could give it files of its own. */
  isPristine = true;
  /** The edits that were set aside. They must stay there. */
  readonly #kept: [unit: string, version: string][] = [];

  constructor(readonly name: string, readonly machine: DirectoryMachine) {
    machine.importNamed = () => this.#importNamed();
  }

  get setAsideCount() {
    return this.#setAsidePaths.length;
  }

  versionOf(unit: string) {
    return versionOf(this.machine.disk, unit);
  }

  /** The files that new options stop excluding are this machine's own, like edits. */
  useOptions(record: MountRecord) {
    for (const unit of UNITS) {
      const version = this.versionOf(unit);
      if (isReplicated(unit, this.machine.record) || !isReplicated(unit, record)) continue;
      this.isPristine = false;
      if (version !== undefined) this.edits.set(unit, { base: undefined, version });
    }
    this.machine.record = record;
  }

  /** Call when a unit's edit is no longer in its place, and was not uploaded. */
  expectSetAside(unit: string) {
    const version = this.edits.get(unit)?.version;
    if (version !== undefined) this.#kept.push([unit, version]);
    this.edits.delete(unit);
  }

  checkSetAside() {
    for (const [unit, version] of this.#kept) {
      const places = this.#setAsidePaths.filter((path) => path.endsWith(`/${unit}`));
      ok(
        places.some((path) => versionOf(this.machine.disk, path) === version),
        `${this.name} has lost the version "${version}" of ${unit}, which was edited by hand`,
      );
    }
  }

  /** The part of a real mount's start that concerns a named database's local file. */
  requireNoLocalDatabase() {
    for (const { path } of this.machine.record.named) {
      if (isFile(this.machine.disk, path)) throw new Error(`${path} is a local database; move it away`);
    }
  }

  get #setAsidePaths() {
    return this.machine.disk.paths.filter((path) => path.startsWith(".walraft/set-aside/"));
  }

  async #importNamed() {
    const { disk, record, unmounted } = this.machine;
    for (const { path } of record.named) {
      for (const part of [path, `${path}-wal`]) if (isFile(disk, part)) disk.remove(part);
      await unmounted.put(`${path}/placeholder`, "");
    }
  }
}
