import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { showError } from "./messages.ts";

export interface Action {
  readonly isBusy: boolean;
  /** Why the last attempt failed. */
  readonly error: unknown;
  /** Does nothing while an attempt is in progress. */
  readonly start: (attempt: () => Promise<unknown>) => void;
}

/**
 * Runs one attempt at a time. If an attempt fails after its component is gone, the error appears as a page
 * message.
 *
 * @param failure the start of that message, such as `Cannot save name`
 * @param onDone is called after a success, if the component is still shown
 */
export function useAction(failure: string, onDone?: () => void): Action {
  const [isBusy, setIsBusy] = useState(false);
  const [error, setError] = useState<unknown>();
  // A second event can arrive before the next render, so `isBusy` cannot be the guard.
  const isStarted = useRef(false);
  const isShown = useRef(true);
  useLayoutEffect(() => () => void (isShown.current = false), []);
  const start: Action["start"] = async (attempt) => {
    if (isStarted.current) return;
    isStarted.current = true;
    setIsBusy(true);
    setError(undefined);
    try {
      await attempt();
      if (isShown.current) onDone?.();
    } catch (thrown) {
      if (isShown.current) setError(thrown);
      else showError(failure, thrown);
    } finally {
      isStarted.current = false;
      setIsBusy(false);
    }
  };
  return { isBusy, error, start };
}
