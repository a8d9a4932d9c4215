import { useEffect, useRef, useState } from "preact/hooks";
import { messageOf } from "../../../core/base/thrown.ts";
import type { ActivityEntry, Client } from "../../client/mod.ts";

const PAUSE_MS = 1_000;
/**
 * A statement appears in the list only after running this long. Faster statements would only make the list
 * flicker.
 */
export const SHOWN_FROM_MS = 200;
/** Limits the number of databases polled, because each needs its own request. */
const ASKED_MAX = 30;

export interface Running {
  readonly database: string;
  readonly entry: ActivityEntry;
}

interface RunningResponse {
  /** Undefined until the first response arrives. */
  readonly running: readonly Running[] | undefined;
  readonly silentMembers: readonly number[];
  readonly problem: string | undefined;
}

/** Polls all nodes for the running and waiting statements in these databases. The oldest statements come first. */
export function useRunning(client: Client, databases: readonly string[]): RunningResponse {
  const [response, setResponse] = useState<RunningResponse>({
    running: undefined,
    silentMembers: [],
    problem: undefined,
  });
  const latest = useRef<readonly string[]>([]);
  latest.current = databases.slice(0, ASKED_MAX);
  useEffect(() => {
    const end = new AbortController();
    const ask = async () => {
      try {
        const all = await askAll(client, latest.current, end.signal);
        setResponse({ ...all, problem: undefined });
      } catch (error) {
        if (!end.signal.aborted) setResponse((before) => ({ ...before, problem: messageOf(error) }));
      }
      if (!end.signal.aborted) setTimeout(ask, PAUSE_MS);
    };
    ask();
    return () => end.abort();
  }, [client]);
  return response;
}

async function askAll(
  client: Client,
  databases: readonly string[],
  signal: AbortSignal,
): Promise<Omit<RunningResponse, "problem">> {
  const responses = await Promise.all(databases.map(async (database) => {
    const { entries, silentMembers } = await client.database(database).activity({ signal });
    const shown = entries.filter(({ ms }) => ms >= SHOWN_FROM_MS);
    return { running: shown.map((entry) => ({ database, entry })), silentMembers };
  }));
  return {
    running: responses.flatMap(({ running }) => running).toSorted((a, b) => b.entry.ms - a.entry.ms),
    silentMembers: [...new Set(responses.flatMap(({ silentMembers }) => silentMembers))],
  };
}
