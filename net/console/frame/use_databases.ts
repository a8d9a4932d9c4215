import { useCallback, useEffect, useState } from "preact/hooks";
import type { Client, DatabaseInfo } from "../../client/mod.ts";
import { showError } from "../parts/messages.ts";

/** Loads the list of databases, and reloads it after a reconnect. */
export function useDatabases(
  client: Client,
  isConnected: boolean,
): readonly [databases: readonly DatabaseInfo[] | undefined, reload: () => void] {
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
  return [databases, reload];
}

/** Returns a sort key that puts the system database last. That database holds tokens and quotas. */
function rank({ name }: DatabaseInfo): string {
  return name.startsWith("_") ? `~${name}` : name;
}
