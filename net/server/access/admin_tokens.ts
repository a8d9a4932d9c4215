import type { Milliseconds } from "../../../core/base/ids.ts";
import type { Clock, EventSink } from "../../../core/base/ports.ts";
import {
  isComment,
  isSingleWord,
  linesOf,
  STRONG_LENGTH_MIN,
  warnAboutWeakSecrets,
} from "../../common/secret_file.ts";
import { isPipeOrDevice, readOptionFile } from "../../common/special_files.ts";
import { parseTokenFile, type TokenFile } from "../../common/token_file.ts";
import { digestOf } from "./tokens.ts";

/** The minimum interval between checks for a changed file. */
const CHECK_INTERVAL_MS = 1_000;

/**
 * The admin tokens from `--token-file`. A changed file is reloaded on the next use. If the file becomes
 * unusable, the node logs an event and keeps the previous tokens, so authentication is never turned off.
 */
export class AdminTokenFile {
  readonly #path: string;
  readonly #clock: Clock;
  readonly #events: EventSink;
  #tokens: readonly string[];
  #digests: readonly Uint8Array[];
  #checkMs: Milliseconds;
  /** The error from the last check, if it failed. A repeated error is logged only once. */
  #error: string | undefined;
  /** Whether the file has never contained anything but one token that starts with `#`. */
  #isLoneToken: boolean;

  constructor({ path, tokens }: TokenFile, clock: Clock, events: EventSink) {
    this.#path = path;
    this.#clock = clock;
    this.#events = events;
    this.#tokens = tokens;
    this.#digests = tokens.map(digestOf);
    this.#checkMs = isPipeOrDevice(path) ? Infinity : clock.nowMs();
    this.#isLoneToken = tokens.every(isComment);
    warnAboutWeakSecrets("admin token", tokens, events);
  }

  /** The digests of the current tokens. The list is never empty. */
  get digests(): readonly Uint8Array[] {
    if (this.#clock.nowMs() >= this.#checkMs) this.#reload();
    return this.#digests;
  }

  get tokens(): readonly string[] {
    if (this.#clock.nowMs() >= this.#checkMs) this.#reload();
    return this.#tokens;
  }

  /** Reads the file now, unless it is a pipe or device, and returns why it is unusable. */
  problem(): string | undefined {
    if (this.#checkMs !== Infinity) this.#reload();
    return this.#error && `Cannot use ${this.#path} for --token-file: ${this.#error}`;
  }

  /** Parses a new version of the file, in which tokens remain tokens and comments remain comments. */
  #parse(text: string): readonly string[] {
    const [first] = linesOf(text);
    if (first !== undefined) {
      const isCommentedOut = this.#tokens.some((token) => first !== token && first.endsWith(token));
      // A short new word is more likely the heading of a file that is still being written.
      const isPlausible = first.length >= STRONG_LENGTH_MIN || this.#tokens.includes(first);
      this.#isLoneToken &&= isSingleWord(text) && isComment(first) && isPlausible && !isCommentedOut;
    }
    return this.#isLoneToken ? parseTokenFile(text) : parseTokenFile(text, this.#tokens);
  }

  #reload(): void {
    this.#checkMs = this.#clock.nowMs() + CHECK_INTERVAL_MS;
    const file = this.#path;
    try {
      if (isPipeOrDevice(file)) throw new Error("it is not a regular file");
      const tokens = this.#parse(readOptionFile(file));
      this.#error = undefined;
      if (tokens.join("\n") === this.#tokens.join("\n")) return;
      this.#tokens = tokens;
      this.#digests = tokens.map(digestOf);
      this.#events.event("token_file_changed", { file, tokens: tokens.length });
      warnAboutWeakSecrets("admin token", tokens, this.#events);
    } catch (cause) {
      const error = (cause as Error).message;
      if (error === this.#error) return;
      this.#error = error;
      this.#events.event("token_file_unusable", { file, error, advice: "the previous tokens remain valid" });
    }
  }
}
