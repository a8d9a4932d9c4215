/** Keeps a retry from repeating a write whose response was lost. */
import { type Database, isWalraftError, type WalraftError } from "../../client/mod.ts";

export type Outcome = "committed" | "not_done" | "unknown";

/** The errors that a node returns for the key of an earlier write that committed. */
const ALREADY_COMMITTED: readonly string[] = ["idempotency_mismatch", "response_not_stored"];

export function isInDoubt(error: unknown): error is WalraftError {
  return isWalraftError(error) && error.mayHaveCommitted;
}

/** Returns an error whose message ends with the advice. */
export function withAdvice(cause: Error, advice: string): Error {
  return new Error(`${cause.message.replace(/\.?$/, ".")} ${advice}`, { cause });
}

/**
 * Sends a form's single request. After an unknown outcome, later attempts reuse its idempotency key, so at most one
 * of them commits, even if the user edits the form.
 */
export class RetryKey {
  #key: string | undefined;

  async send<T>(write: (options: { readonly idempotencyKey?: string }) => Promise<T>): Promise<T> {
    try {
      const result = await write(this.#key === undefined ? {} : { idempotencyKey: this.#key });
      this.#key = undefined;
      return result;
    } catch (cause) {
      if (this.#key !== undefined && isWalraftError(cause) && ALREADY_COMMITTED.includes(cause.code)) {
        this.#key = undefined;
        throw new Error(
          "The previous attempt succeeded with its original values, so this attempt changed nothing. " +
            "Submitting again makes another change.",
          { cause },
        );
      }
      if (!isInDoubt(cause) || cause.idempotencyKey === undefined) throw cause;
      this.#key = cause.idempotencyKey;
      throw withAdvice(cause, "The change may have been saved. You can safely try again here.");
    }
  }
}

/** Whether the write would have stored an idempotency key with its commit. */
export function hasOutcome({ idempotencyKey, details }: WalraftError): boolean {
  return idempotencyKey !== undefined && details.key_confirmed !== false;
}

/**
 * Looks up the outcome of a write that failed with `mayHaveCommitted`.
 * @returns `unknown` if the write has no outcome to look up
 * @throws Error if the outcome cannot be determined yet
 */
export async function outcomeOf(
  database: Database,
  lost: WalraftError,
): Promise<Outcome> {
  if (!hasOutcome(lost)) return "unknown";
  const { state } = await database.outcome(lost.idempotencyKey!).catch((error) => {
    if (isWalraftError(error, "response_not_stored")) return { state: "committed" } as const;
    if (isWalraftError(error, "database_not_found")) return { state: "not_done" } as const;
    throw error;
  });
  if (state === "waiting") throw new Error("The previous attempt is still running; try again later");
  return state === "committed" ? state : "not_done";
}
