import { NodeError } from "../../../core/base/errors.ts";
import type { Milliseconds } from "../../../core/base/ids.ts";
import { LIMITS } from "../../../core/base/limits.ts";
import { type Principal, requireTimeout, timeoutMsMax } from "../../common/principal.ts";
import { namingTimeout } from "../../../core/sql_text/statement_timeout.ts";

/** A connection's statement timeout, for the protocols whose requests carry none. */
export class TimeoutSetting {
  readonly #principal: Pick<Principal, "role">;
  readonly #syntax: string;
  #ms: Milliseconds = LIMITS.requestMsDefault;

  /** @param syntax how the protocol's clients change the setting */
  constructor(principal: Pick<Principal, "role">, syntax = "PRAGMA statement_timeout = MS") {
    this.#principal = principal;
    this.#syntax = syntax;
  }

  get ms(): Milliseconds {
    return this.#ms;
  }

  /** A lowered timeout does not apply to COMMIT, where it would only make the outcome unknown. */
  get commitMs(): Milliseconds {
    return Math.max(this.#ms, LIMITS.requestMsDefault);
  }

  get isDefault(): boolean {
    return this.#ms === LIMITS.requestMsDefault;
  }

  /**
   * @param ms 0 for the longest timeout that the client may use
   * @throws NodeError forbidden
   */
  set(ms: Milliseconds): void {
    requireTimeout(this.#principal, ms);
    this.#ms = Math.min(ms || Infinity, timeoutMsMax(this.#principal));
  }

  /** Throws the error, with advice on this setting if the statement timed out. */
  readonly rethrow = (error: unknown): never => {
    throw withTimeoutAdvice(error, this.#syntax);
  };
}

/**
 * Returns the part of a write's timeout that remains after the queries that prepared it.
 * @throws NodeError timeout if none remains, so that the write does not start after its deadline
 */
export function remainingMs(timeoutMs: Milliseconds, spentMs: Milliseconds = 0): Milliseconds {
  const leftMs = timeoutMs - Math.floor(spentMs);
  if (leftMs > 0) return leftMs;
  const message = `Write timed out after ${timeoutMs} ms, before it could start; nothing was changed; ` +
    "try again, or raise the timeout";
  throw new NodeError("timeout", message);
}

/** Makes a statement timeout name the setting that raises it. Other errors are returned unchanged. */
export function withTimeoutAdvice<E>(error: E, setting: string): E | NodeError {
  if (!(error instanceof NodeError) || error.code !== "statement_timeout") return error;
  return new NodeError(error.code, namingTimeout(error, setting), error.details, { cause: error });
}
