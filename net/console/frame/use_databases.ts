import { useCallback, useEffect, useRef, useState } from "preact/hooks";
import type { Client, DatabaseInfo } from "../../client/mod.ts";
import { showError } from "../parts/messages.ts";

interface Databases {
  readonly databases: readonly DatabaseInfo[] | undefined;
  /** The database to show if the URL names none. It does not change while it exists. */
  readonly defaultDatabase: string | undefined;
  readonly reload: () => void;
}

/** Loads the list of databases. Reloads it after a reconnect, and in each new view while it is empty. */
export function useDatabases(client: Client, isConnected: boolean, view: string): Databases {
  const [databases, setDatabases] = useState<readonly DatabaseInfo[]>();
  const reload = useCallback(() => {
    client.databases({ level: "stale" }).then(
      (found) => setDatabases(found.toSorted((a, b) => rank(a) < rank(b) ? -1 : 1)),
      (error) => showError("Cannot list the databases", error),
    );
  }, [client]);
  useEffect(() => {
    if (isConnected) reload();
  }, [isConnected, reload]);
  useEffect(() => {
    if (databases?.length === 0) reload();
  }, [view]);
  const chosen = useRef<string>(undefined);
  const found = databases?.find(({ name }) => name === chosen.current) ?? databases?.[0];
  // Without any database, the views write to "main".
  if (databases !== undefined) chosen.current = found?.name ?? "main";
  return { databases, defaultDatabase: found?.name, reload };
}

/** Returns a sort key that puts the system database last. That database holds tokens and quotas. */
function rank({ name }: DatabaseInfo): string {
  return name.startsWith("_") ? `~${name}` : name;
}
