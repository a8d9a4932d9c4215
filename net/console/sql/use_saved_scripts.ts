import { useEffect, useMemo, useState } from "preact/hooks";
import { storedToken } from "../session.ts";
import { Kept } from "../user_input.ts";
import { type HistoryEntry, withEntry } from "./query_history.ts";

/**
 * Persists the current draft and the query history across page loads.
 * @param place a key that identifies the cluster and database
 */
export function useSavedScripts(place: string) {
  const isSignedIn = storedToken() !== undefined;
  const draft = useMemo(() => new Kept("draft", place, isSignedIn, ""), [place]);
  const past = useMemo(() => new Kept<readonly HistoryEntry[]>("history", place, isSignedIn, []), [place]);
  const [text, setText] = useState(() => draft.read());
  const [history, setHistory] = useState(() => past.read());
  useEffect(() => draft.write(text), [text]);
  const change = (next: readonly HistoryEntry[]) => {
    setHistory(next);
    past.write(next);
  };
  return {
    text,
    setText,
    history,
    remember: (sql: string) => change(withEntry(history, { sql, atMs: Date.now() })),
    clearHistory: () => change([]),
  };
}
