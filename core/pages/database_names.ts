import { SortedMap } from "../base/sorted_map.ts";
import { nameInFile } from "./checkpoint_meta.ts";
import type { Database } from "./database.ts";

/** Databases by name. Uploads, drops and rollbacks let several have one name at different indexes, and a database several names. */
export class DatabaseNames {
  readonly #byName = new SortedMap<Database[]>();
  /** The names in `#byName` that contain uppercase letters, by their lowercase form. */
  readonly #spellings = new Map<string, Set<string>>();
  /** Databases whose files may have a name that is not theirs. */
  readonly #renamed = new Set<Database>();

  /** All that have the name, had it, or are to get it. */
  get(name: string): readonly Database[] | undefined {
    return this.#byName.get(name);
  }

  /** In their order, from this one on. */
  from(name: string): Iterable<string> {
    return this.#byName.keysFrom(name);
  }

  add(database: Database): void {
    if (nameInFile(database.fileName) !== database.name) this.#renamed.add(database);
    this.#list(database);
  }

  delete(database: Database): void {
    this.#renamed.delete(database);
    this.#unlist(database);
  }

  /** Runs what gives the database a name, or takes one back. */
  change(database: Database, changeNames: () => void): void {
    this.#unlist(database);
    changeNames();
    this.#list(database);
    this.#renamed.add(database);
  }

  /** Databases whose files have a name that a rollback has taken from them. */
  get misnamed(): Database[] {
    return [...this.#renamed].filter(({ name, fileName, checkpoint }) =>
      checkpoint.index > 0 && nameInFile(fileName) !== name
    );
  }

  /** Whether the files of another database have this database's name. Case is ignored, as some file systems ignore it. */
  isFileNameTaken(database: Database): boolean {
    const folded = database.name.toLowerCase();
    const named = [folded, ...this.#spellings.get(folded) ?? []].flatMap((name) => this.get(name) ?? []);
    return [...named, ...this.#renamed].some((other) =>
      other !== database && other.hasFiles && other.fileName.toLowerCase() === folded
    );
  }

  #list(database: Database): void {
    for (const { name } of database.names ?? [database]) {
      const named = this.#byName.get(name);
      if (named === undefined) this.#byName.set(name, [database]);
      else if (!named.includes(database)) named.push(database);
      const folded = name.toLowerCase();
      if (folded !== name) this.#spellings.set(folded, (this.#spellings.get(folded) ?? new Set()).add(name));
    }
  }

  #unlist(database: Database): void {
    for (const { name } of database.names ?? [database]) {
      const named = (this.get(name) ?? []).filter((other) => other !== database);
      if (named.length === 0) this.#forget(name);
      else this.#byName.set(name, named);
    }
  }

  #forget(name: string): void {
    this.#byName.delete(name);
    const folded = name.toLowerCase();
    const spellings = this.#spellings.get(folded);
    if (spellings?.delete(name) && spellings.size === 0) this.#spellings.delete(folded);
  }
}
