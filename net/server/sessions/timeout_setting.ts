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

/** Makes a statement timeout name the setting that raises it. Other errors are returned unchanged. */
export function withTimeoutAdvice<E>(error: E, setting: string): E | NodeError {
  if (!(error instanceof NodeError) || error.code !== "statement_timeout") return error;
  return new NodeError(error.code, namingTimeout(error, setting), error.details, { cause: error });
}
