import { andThen, type MaybePromise } from "../../../core/base/async/maybe_promise.ts";
import { SUPER_JOURNAL_REJECTION } from "../../../core/mount/journal_file.ts";
import { SIDES } from "../../../core/mount/mounted_database.ts";
import { NotPermitted } from "../../../core/mount/side_file.ts";
import type { Channel } from "../fuse/channel.ts";
import { ABSENT_REPLY, entryReply, type Words } from "../fuse/replies.ts";
import type { Caller } from "../fuse/request.ts";
import { type Descriptor, type DirectoryEntry, Mode } from "../system/descriptor.ts";
import { Errno, type RawText, SystemError, toRaw } from "../system/libc.ts";
import type { Inode, OpenFile } from "./inode.ts";
import { type Link, LocalInode } from "./local_inode.ts";
import { LocalTree } from "./local_tree.ts";
import { type Replica, ReplicatedInode, ReplicatedName } from "./replicated_inode.ts";

const SUPER_JOURNAL_SUFFIX = /-mj[0-9A-F]{9}$/;
const FIXED_NAME =
  "the name belongs to a replicated database; change the database with SQL or SQLite's .restore " +
  "command, or stop the mount and use walraft restore";

/** The mount's names: the replicated ones in its top directory, and the local disk's everywhere else. */
export class Namespace {
  readonly #local: LocalTree;
  readonly #channel: Pick<Channel, "store">;
  readonly #replicated = new Map<RawText, ReplicatedName>();
  /** The inodes that the kernel knows, with the number of replies that it has yet to forget. */
  readonly #known = new Map<number, { inode: LocalInode | ReplicatedInode; count: number }>();
  #lastId = 0;

  constructor(directory: Descriptor, replicas: readonly Replica[], channel: Pick<Channel, "store">) {
    this.#channel = channel;
    this.#local = new LocalTree(directory, () => ++this.#lastId);
    this.#known.set(this.root.id, { inode: this.root, count: Infinity });
    for (const replica of replicas) {
      const own = new ReplicatedName(replica, undefined);
      own.inode = new ReplicatedInode(++this.#lastId, own, replica.database);
      for (const name of [own, ...SIDES.map((side) => new ReplicatedName(replica, side))]) {
        this.#replicated.set(toRaw(name.text), name);
      }
    }
  }

  get root(): LocalInode {
    return this.#local.root;
  }

  inode(id: number): Inode {
    const known = this.#known.get(id);
    if (known === undefined) throw new SystemError(Errno.NOENT);
    return known.inode;
  }

  /** Returns a directory, a symbolic link, or a file that is to get another name. */
  localInode(id: number): LocalInode {
    const inode = this.inode(id);
    if (inode instanceof ReplicatedInode) inode.name.fail("link", new NotPermitted(FIXED_NAME));
    return inode as LocalInode;
  }

  lookup(link: Link): Words {
    const name = this.#replicatedAt(link);
    const inode = name === undefined ? this.#local.find(link) : name.inode;
    return inode === undefined ? ABSENT_REPLY : this.#entry(inode);
  }

  forget(id: number, count: number): void {
    const known = this.#known.get(id);
    if (known === undefined) return;
    known.count -= count;
    if (known.count > 0) return;
    this.#known.delete(id);
    if (known.inode instanceof LocalInode) this.#local.forget(known.inode);
    else known.inode.forget();
  }

  /** Creates and opens a file. */
  create(link: Link, caller: Caller, mode: number, flags: number): { entry: Words; file: OpenFile } {
    const name = this.#replicatedAt(link);
    if (name !== undefined) {
      const inode = name.inode ?? this.#createSide(name);
      return { file: inode.open(), entry: this.#entry(inode) };
    }
    this.#replicatedAt({ ...link, name: link.name.replace(SUPER_JOURNAL_SUFFIX, "") })
      ?.fail("commit to", new NotPermitted(SUPER_JOURNAL_REJECTION));
    const descriptor = this.#local.create(link, caller, mode, flags);
    const inode = this.#local.find(link);
    if (inode !== undefined) return { file: inode.adopt(descriptor), entry: this.#entry(inode) };
    descriptor.close();
    throw new SystemError(Errno.NOENT);
  }

  /** Creates any other kind of entry on the local disk. */
  make(link: Link, work: (tree: LocalTree, link: Link) => void): Words {
    this.#requireLocal(link, "create");
    work(this.#local, link);
    return this.lookup(link);
  }

  remove(link: Link, flags: number): MaybePromise<void> {
    const name = this.#replicatedAt(link);
    if (name === undefined) return this.#local.remove(link, flags);
    const { side, replica } = name;
    if (side === undefined) return name.fail("delete", new NotPermitted(FIXED_NAME));
    return andThen(name.guard("delete", () => replica.database.remove(side)), () => {
      name.inode = undefined;
    });
  }

  rename(from: Link, to: Link, flags: number): void {
    this.#requireLocal(from, "rename");
    this.#requireLocal(to, "replace");
    this.#local.rename(from, to, flags);
  }

  list(directory: LocalInode): DirectoryEntry[] {
    const local = directory.use((descriptor) => descriptor.list());
    if (directory !== this.root) return local;
    const entries = local.filter(({ name }) => !this.#replicated.has(name));
    for (const [name, { inode }] of this.#replicated) {
      if (inode !== undefined) entries.push({ name, inode: inode.status().inode, type: Mode.FILE >> 12 });
    }
    return entries;
  }

  #createSide(name: ReplicatedName): ReplicatedInode {
    const id = ++this.#lastId;
    try {
      const file = name.replica.database.create(name.side!, (bytes) => this.#channel.store(id, bytes));
      name.inode = new ReplicatedInode(id, name, file);
      return name.inode;
    } catch (error) {
      return name.fail("create", error);
    }
  }

  #replicatedAt({ parent, name }: Link): ReplicatedName | undefined {
    return parent === this.root ? this.#replicated.get(name) : undefined;
  }

  #requireLocal(link: Link, verb: string): void {
    this.#replicatedAt(link)?.fail(verb, new NotPermitted(FIXED_NAME));
  }

  #entry(inode: LocalInode | ReplicatedInode): Words {
    const reply = entryReply(inode.id, inode.status());
    this.#known.set(inode.id, { inode, count: (this.#known.get(inode.id)?.count ?? 0) + 1 });
    return reply;
  }
}
