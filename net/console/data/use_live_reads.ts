import { type Inputs, useEffect, useState } from "preact/hooks";
import type { AsOf, Database } from "../../client/mod.ts";
import { type Loaded, useLoaded } from "../parts/use_loaded.ts";
import { LiveReads } from "./live_reads.ts";
import { readerOf, type ReadRows } from "./table_reader.ts";

interface LiveLoaded<T> extends Loaded<T> {
  /** The value before any live update. */
  readonly initial: T | undefined;
  /** Why the value is no longer updated, if a subscription failed. */
  readonly liveError: unknown;
}

interface Update<T> {
  readonly signal: AbortSignal;
  readonly value?: T;
  readonly error?: unknown;
}

/**
 * Like `useLoaded`, but the value follows changes to the database, unless `asOf` is set. A hidden page ends
 * its subscriptions, because a browser allows only six connections to a node across all tabs.
 */
export function useLiveReads<T>(
  { database, asOf }: { readonly database: Database; readonly asOf: AsOf | undefined },
  load: (read: ReadRows) => Promise<T>,
  inputs: Inputs,
): LiveLoaded<T> {
  const [update, setUpdate] = useState<Update<T>>();
  const loaded = useLoaded(async (signal) => {
    const change = (next: Partial<Update<T>>) =>
      signal.aborted ||
      setUpdate((before) => ({ ...(before?.signal === signal && before), signal, ...next }));
    const reads = new LiveReads({
      load,
      read: readerOf(database, asOf, signal),
      live: ({ sql, params }, signal) =>
        database.live(sql, params, { rows: "arrays", integers: "bigint", signal }),
      onValue: (value) => change({ value }),
      onError: (error) => change({ error }),
    });
    return { reads, signal, change, value: await reads.load() };
  }, [database, asOf, ...inputs]);
  const { value: current, isLoading } = loaded;
  useEffect(() => {
    if (current === undefined || current.signal.aborted || asOf !== undefined) return;
    const { reads, signal, change } = current;
    const follow = () => {
      if (document.hidden) return reads.pause();
      change({ error: undefined });
      reads.resume();
    };
    follow();
    document.addEventListener("visibilitychange", follow, { signal });
    signal.addEventListener("abort", () => reads.pause());
  }, [current]);
  const own = update?.signal === current?.signal ? update : undefined;
  return {
    ...loaded,
    value: own !== undefined && "value" in own ? own.value : current?.value,
    initial: current?.value,
    liveError: isLoading ? undefined : own?.error,
  };
}
