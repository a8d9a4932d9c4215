import { SortedMap } from "../base/collections/sorted_map.ts";
import { nameInFile } from "./checkpoint_meta.ts";
import type { Database } from "./database.ts";

/**
 * An index of databases by name. Because of uploads, drops and rollbacks, a name can refer to several
 * databases over time, and a database can have several names.
 */
export class DatabaseNames {
  readonly #byName = new SortedMap<Database[]>();
  /** Maps a lowercase name to its other spellings in `#byName`, that is, those with uppercase letters. */
  readonly #spellings = new Map<string, Set<string>>();
  /** The databases whose file name may differ from their current name. */
  readonly #renamed = new Set<Database>();

  /** Returns all databases with this past, current or pending name. */
  get(name: string): readonly Database[] | undefined {
    return this.#byName.get(name);
  }

  /** Returns the names in sorted order, starting at `name`. */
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

  /** Runs a function that changes the database's names, and updates the index. */
  change(database: Database, changeNames: () => void): void {
    this.#unlist(database);
    changeNames();
    this.#list(database);
    this.#renamed.add(database);
  }

  /** The databases that a rollback renamed but whose files still have the old name. */
  get misnamed(): Database[] {
    return [...this.#renamed].filter(({ name, fileName, checkpoint }) =>
      checkpoint.index > 0 && nameInFile(fileName) !== name
    );
  }

  /**
   * Whether another database's files use this database's name. The comparison ignores case, because some file
   * systems are case-insensitive.
   */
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
