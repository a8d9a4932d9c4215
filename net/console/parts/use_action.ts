import { useLayoutEffect, useRef, useState } from "preact/hooks";
import type { Database, WalraftError } from "../../client/mod.ts";
import { hasOutcome, isInDoubt, outcomeOf, withAdvice } from "./lost_writes.ts";
import { showError } from "./messages.ts";

export interface Action {
  readonly isBusy: boolean;
  /** Why the last attempt failed. */
  readonly error: unknown;
  /** Whether an attempt may have succeeded, so that another could repeat it. */
  readonly isBlocked: boolean;
  /** Does nothing while an attempt is in progress, or if the action is blocked. */
  readonly start: (attempt: () => Promise<unknown>) => void;
}

/**
 * Runs one attempt at a time. If an attempt fails after its component is gone, the error appears as a page
 * message. If an attempt's outcome is unknown, no other follows unless the database confirms that it did not commit.
 *
 * @param failure the start of that message, such as `Cannot save name`
 * @param onDone is called after a success, if the component is still shown
 * @param database the database that the attempts write to, which can look up their outcome
 */
export function useAction(failure: string, onDone?: () => void, database?: Database): Action {
  const [isBusy, setIsBusy] = useState(false);
  const [error, setError] = useState<unknown>();
  // A second event can arrive before the next render, so `isBusy` cannot be the guard.
  const isStarted = useRef(false);
  const isShown = useRef(true);
  const isBlocked = useRef(false);
  const lost = useRef<WalraftError>(undefined);
  useLayoutEffect(() => () => void (isShown.current = false), []);
  const attemptOnce = async (attempt: () => Promise<unknown>): Promise<void> => {
    if (lost.current !== undefined && await outcomeOf(database!, lost.current) !== "not_done") {
      isBlocked.current = true;
      throw new Error("The previous attempt succeeded, so it was not repeated. You can close this form.");
    }
    try {
      await attempt();
    } catch (thrown) {
      if (!isInDoubt(thrown)) throw thrown;
      if (database !== undefined && hasOutcome(thrown)) {
        lost.current = thrown;
        throw withAdvice(thrown, "You can safely try again here.");
      }
      isBlocked.current = true;
      throw withAdvice(
        thrown,
        "The request may have succeeded. Close this form and check before you repeat it.",
      );
    }
  };
  const start: Action["start"] = async (attempt) => {
    if (isStarted.current || isBlocked.current) return;
    isStarted.current = true;
    setIsBusy(true);
    setError(undefined);
    try {
      await attemptOnce(attempt);
      if (isShown.current) onDone?.();
    } catch (thrown) {
      if (isShown.current) setError(thrown);
      else showError(failure, thrown);
    } finally {
      isStarted.current = false;
      setIsBusy(false);
    }
  };
  return { isBusy, isBlocked: isBlocked.current, error, start };
}
