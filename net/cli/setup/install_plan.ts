import { Buffer } from "node:buffer";
import { existsSync, statSync } from "node:fs";
import { dirname, join } from "node:path";
import { NODE_IDENTITY_PATH } from "../../../core/log/node_identity.ts";
import { shellQuote } from "../backup/shell_word.ts";
import { type Owner, place } from "../certs/placed_files.ts";
import { type Machine, mustRun, serviceUser, USER } from "./machine.ts";

interface Step {
  readonly text: string;
  run(): Promise<unknown>;
}

/** Compares a machine with its intended state, and collects the steps and obstacles. Planning changes nothing. */
export class InstallPlan {
  readonly steps: Step[] = [];
  readonly problems: string[] = [];
  /** The files whose content changes. */
  readonly written: string[] = [];
  readonly #machine: Machine;
  readonly #mayReplace: boolean;
  /** Undefined until the user exists. */
  #user: Owner | undefined;

  constructor(machine: Machine, user: Owner | undefined, mayReplace: boolean) {
    this.#machine = machine;
    this.#user = user;
    this.#mayReplace = mayReplace;
  }

  addUser(): void {
    if (this.#user !== undefined) return;
    const machine = this.#machine;
    this.#add(`create the user ${USER}`, async () => {
      const hasGroup = (await machine.run("getent", "group", USER)).code === 0;
      const group = hasGroup ? `--gid=${USER}` : "--user-group";
      await mustRun(machine, "useradd", "--system", "--shell=/usr/sbin/nologin", group, USER);
      this.#user = await serviceUser(machine);
    });
  }

  async addFile(
    path: string,
    content: string | Uint8Array,
    mode: number,
    owner: "root" | typeof USER,
  ): Promise<void> {
    const found = statSync(path, { throwIfNoEntry: false });
    if (found?.isFile() === false) return void this.problems.push(`${path} is not a regular file; remove it`);
    const write = async (): Promise<void> => {
      await createParents(path);
      await place(path, content, mode, owner === USER ? this.#user : undefined);
    };
    if (found !== undefined && Buffer.from(content).equals(Deno.readFileSync(path))) {
      const hasOwner = owner === "root" || found.uid === this.#user?.uid;
      if (hasOwner && (found.mode & 0o777) === mode) return;
      this.#add(`correct the owner and mode of ${path}`, write);
    } else {
      if (found !== undefined && !this.#mayReplace) {
        this.problems.push(`${path} exists and differs; pass --replace to replace it`);
      }
      this.#add(`${found === undefined ? "write" : "replace"} ${path}`, write);
      this.written.push(path);
    }
    await this.#requireWritableParent(path);
  }

  /** Adds a directory that the node writes to. A directory that has contents is never changed. */
  async addDirectory(path: string): Promise<void> {
    await this.requireReachable(path);
    const own = (): Promise<void> => Deno.chown(path, this.#user!.uid, this.#user!.gid);
    const found = statSync(path, { throwIfNoEntry: false });
    if (found === undefined) {
      await this.#requireWritableParent(path);
      return this.#add(`create ${path}`, async () => {
        await createParents(path);
        await Deno.mkdir(path, { recursive: true, mode: 0o700 });
        await own();
      });
    }
    if (!found.isDirectory()) return void this.problems.push(`${path} is not a directory; move it away`);
    const isEmpty = Deno.readDirSync(path).every(({ name }) => name === "lost+found");
    // Files that root moved into a writable directory keep their previous owner.
    const written = [path, join(path, NODE_IDENTITY_PATH)].filter(existsSync);
    const allowed = await Promise.all(written.map((each) => this.#userCan("-w", each)));
    if (allowed.every(Boolean)) return;
    if (isEmpty) return this.#add(`make ${USER} the owner of the empty directory ${path}`, own);
    const create = this.#user === undefined ? `useradd --system ${USER} && ` : "";
    this.problems.push(
      `The user ${USER} cannot write to ${path}; if its contents belong to this node, run: ` +
        `${create}chown -R ${USER}: ${shellQuote(path)}`,
    );
  }

  async requireReadable(path: string): Promise<void> {
    if (await this.#userCan("-r", path)) return;
    this.problems.push(
      `The user ${USER} cannot read ${path}; allow that, or move it into the node's directory`,
    );
  }

  async requireReachable(path: string): Promise<void> {
    const parent = existingParent(path);
    if (await this.#userCan("-x", parent)) return;
    this.problems.push(`The user ${USER} cannot enter ${parent} to reach ${path}; change its permissions`);
  }

  async #requireWritableParent(path: string): Promise<void> {
    const parent = existingParent(path);
    if ((await this.#machine.run("test", "-w", parent)).code === 0) return;
    this.problems.push(`Cannot write ${path}: ${parent} is read-only; make it writable`);
  }

  async #userCan(test: "-r" | "-w" | "-x", path: string): Promise<boolean> {
    // A new user will have no more access than this standard account.
    const name = this.#user === undefined ? "nobody" : USER;
    return (await this.#machine.run("runuser", "-u", name, "--", "test", test, path)).code === 0;
  }

  #add(text: string, run: Step["run"]): void {
    this.steps.push({ text, run });
  }
}

function existingParent(path: string): string {
  const parent = dirname(path);
  return existsSync(parent) ? parent : existingParent(parent);
}

/** Creates directories that every user can enter, whatever the umask. */
async function createParents(path: string): Promise<void> {
  const parent = dirname(path);
  if (existsSync(parent)) return;
  await createParents(parent);
  await Deno.mkdir(parent, { mode: 0o755 });
  await Deno.chmod(parent, 0o755);
}
