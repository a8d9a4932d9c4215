import { useEffect, useRef, useState } from "preact/hooks";
import { showError } from "./messages.ts";

export interface Save {
  readonly isSaving: boolean;
  /** Why the last attempt failed. */
  readonly error: unknown;
  /** Does nothing while a save is in progress. */
  readonly start: (save: () => Promise<void>) => void;
}

/**
 * Runs one save at a time for a form. If the form is closed before a save fails, the error appears as a page message.
 *
 * @param attempt the start of that message, such as `Cannot save name`
 * @param onSaved is called only if the form is still open
 */
export function useSave(attempt: string, onSaved: () => void): Save {
  const [isSaving, setIsSaving] = useState(false);
  const [error, setError] = useState<unknown>();
  const isOpen = useRef(true);
  useEffect(() => () => void (isOpen.current = false), []);
  const start: Save["start"] = async (save) => {
    if (isSaving) return;
    setIsSaving(true);
    setError(undefined);
    try {
      await save();
      if (isOpen.current) onSaved();
    } catch (thrown) {
      if (!isOpen.current) return showError(attempt, thrown);
      setError(thrown);
      setIsSaving(false);
    }
  };
  return { isSaving, error, start };
}
