import { messageOf } from "../../../core/base/thrown.ts";
import { parseTokenFile, type TokenFile } from "../../common/token_file.ts";

/** The token from `--token-file`. The file is read again whenever a node rejects the token. */
export class RenewedToken {
  readonly #file: TokenFile;
  readonly #read: (path: string) => Promise<string>;
  readonly #report: (message: string) => void;
  #current: string;
  #reading: Promise<void> | undefined;

  constructor(file: TokenFile, read: (path: string) => Promise<string>, report: (message: string) => void) {
    this.#file = file;
    this.#read = read;
    this.#report = report;
    this.#current = file.tokens[0]!;
  }

  get current(): string {
    return this.#current;
  }

  /** Keeps the current token if the file is unusable. Concurrent calls share one read. */
  renew(): Promise<void> {
    return this.#reading ??= this.#reread().finally(() => this.#reading = undefined);
  }

  async #reread(): Promise<void> {
    const { path } = this.#file;
    try {
      const token = parseTokenFile(await this.#read(path))[0]!;
      if (token !== this.#current) this.#report(`Read a new token from ${path}`);
      this.#current = token;
    } catch (error) {
      this.#report(`Cannot read a new token from ${path}: ${messageOf(error)}`);
    }
  }
}
