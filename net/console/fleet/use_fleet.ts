import { createContext } from "preact";
import { useEffect, useState } from "preact/hooks";
import type { Client, DatabaseLocation, FleetCluster, FleetInfo } from "../../client/mod.ts";
import { showError } from "../parts/messages.ts";

/** The interval at which the console checks whether the selected database has moved. */
const LOCATE_MS = 3_000;

/** The fleet of the cluster that served the page, if it has one. */
export const FleetContext = createContext<FleetInfo | undefined>(undefined);

/** Loads the fleet whenever the connection is established. The result is undefined until the first response. */
export function useFleet(client: Client, isConnected: boolean): { readonly fleet?: FleetInfo } | undefined {
  const [loaded, setLoaded] = useState<{ readonly fleet?: FleetInfo }>();
  useEffect(() => {
    if (!isConnected) return;
    client.fleet({ level: "stale" }).then(
      (fleet) => setLoaded(fleet === undefined ? {} : { fleet }),
      (error) => showError("Cannot load the fleet", error),
    );
  }, [client, isConnected]);
  return loaded;
}

/** Tracks where a database is. Pass undefined outside a fleet. */
export function useLocation(client: Client, database: string | undefined): DatabaseLocation | undefined {
  const [found, setFound] = useState<readonly [database: string, location: DatabaseLocation]>();
  useEffect(() => {
    if (database === undefined) return;
    const abort = new AbortController();
    let timer: ReturnType<typeof setTimeout> | undefined;
    const poll = async (): Promise<void> => {
      // The views report a cluster that does not respond.
      const location = document.hidden
        ? undefined
        : await client.locate(database, { signal: abort.signal }).catch(() => undefined);
      if (abort.signal.aborted) return;
      if (location !== undefined) setFound([database, location]);
      timer = setTimeout(poll, LOCATE_MS);
    };
    void poll();
    return () => {
      abort.abort();
      clearTimeout(timer);
    };
  }, [client, database]);
  return found !== undefined && found[0] === database ? found[1] : undefined;
}

/** Returns the address of another cluster's console. */
export function consoleOf({ urls }: FleetCluster, hash: string): string {
  return `${urls[0]}/console/${hash}`;
}
