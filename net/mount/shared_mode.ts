/** Keeps a named database's mode the same on every machine that owns it. */
import { messageOf } from "../../core/base/thrown.ts";
import { isTransient } from "../../core/mount/lease.ts";
import { type RemoteDatabase, retrying } from "../../core/mount/remote_database.ts";
import type { FileAccess } from "../../core/service/mounts.ts";
import { notedMode, noteMode } from "./placeholder.ts";
import type { Descriptor } from "./system/descriptor.ts";
import { checked, cString, libc } from "./system/libc.ts";

const PERMISSIONS = 0o777;

export class SharedMode {
  readonly #remote: RemoteDatabase;
  readonly #path: string;
  readonly #record: Descriptor;
  readonly #report: (message: string) => void;
  #stored: FileAccess | null = null;
  #storing: Promise<void> = Promise.resolve();

  /** @param record the placeholder's file, which has this machine's owner and mode for the database */
  constructor(remote: RemoteDatabase, path: string, record: Descriptor, report: (message: string) => void) {
    this.#remote = remote;
    this.#path = path;
    this.#record = record;
    this.#report = report;
  }

  /** Takes the cluster's mode, unless this machine's has changed since it last had the cluster's. */
  async adopt(): Promise<void> {
    // Only a slow cluster is a reason to delay the application.
    const stored = await this.#call(undefined).catch((error) =>
      isTransient(error) ? Promise.reject(error) : this.#warn(error)
    );
    if (stored === undefined) return;
    this.#stored = stored;
    const { mode } = this.#local();
    if (stored !== null && stored.mode !== mode && mode === notedMode(this.#record)) {
      checked(() => libc.chmod(cString(this.#record.path), stored.mode));
    }
    await this.store();
  }

  /** Sends this machine's mode to the cluster. It never rejects, because the next start here sends it again. */
  store(): Promise<void> {
    return this.#storing = this.#storing.then(() => this.#send()).catch((error) => this.#warn(error));
  }

  #warn(error: unknown): undefined {
    this.#report(`Warning: ${this.#path} may have another mode on other machines: ${messageOf(error)}`);
  }

  async #send(): Promise<void> {
    const local = this.#local();
    if (JSON.stringify(local) !== JSON.stringify(this.#stored)) {
      // A call that fails may still take effect.
      this.#stored = null;
      this.#stored = await this.#call(local);
    }
    noteMode(this.#record, local.mode);
  }

  #local(): FileAccess {
    const { mode, uid, gid } = this.#record.status();
    return { path: this.#path, mode: mode & PERMISSIONS, uid, gid };
  }

  #call(access: FileAccess | undefined): Promise<FileAccess | null> {
    const { lease, name } = this.#remote;
    return retrying(
      lease,
      (timeoutMs) => lease.ports.cluster.accessMount(lease.owner, name, access, timeoutMs),
    );
  }
}
