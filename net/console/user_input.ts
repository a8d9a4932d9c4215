/** The text that the user has typed and that the console remembers. It never leaves the browser. */

/** The last input for each procedure, kept until the page is reloaded. */
export const callInputs = new Map<string, string>();

const STORED_KEY = /^walraft-(?:draft|history)\//;

/** Deletes the SQL drafts, the query history and the procedure inputs of all databases. */
export function forgetUserInput(): void {
  callInputs.clear();
  for (const storage of [sessionStorage, localStorage]) {
    for (const key of Object.keys(storage)) if (STORED_KEY.test(key)) storage.removeItem(key);
  }
}

/** A JSON value in the browser's storage. */
export class Kept<T> {
  readonly #key: string;
  readonly #storage: () => Storage;
  readonly #otherwise: T;

  /**
   * @param place identifies the cluster and database
   * @param isSignedIn whether the value must end with the tab, as the token does
   */
  constructor(kind: "draft" | "history", place: string, isSignedIn: boolean, otherwise: T) {
    this.#key = `walraft-${kind}/${place}`;
    this.#storage = () => isSignedIn ? sessionStorage : localStorage;
    this.#otherwise = otherwise;
  }

  read(): T {
    try {
      const text = this.#storage().getItem(this.#key);
      return text === null ? this.#otherwise : JSON.parse(text) as T;
    } catch {
      return this.#otherwise;
    }
  }

  /** Ignores errors, so that the page still works when storage is unavailable, as in a private window. */
  write(value: T): void {
    try {
      this.#storage().setItem(this.#key, JSON.stringify(value));
    } catch {
      return;
    }
  }
}
