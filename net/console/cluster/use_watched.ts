import { createContext } from "preact";
import { useContext, useEffect, useState } from "preact/hooks";
import type { ClusterWatch, Watched } from "./cluster_watch.ts";

export const WatchContext = createContext<ClusterWatch | undefined>(undefined);

/**
 * Selects a value from the `ClusterWatch` state. The component rerenders only when that value changes, not on
 * every poll.
 */
export function useWatchedBy<T>(watch: ClusterWatch, take: (watched: Watched) => T): T {
  const [value, setValue] = useState(() => take(watch.current));
  useEffect(() => {
    const update = () => setValue(() => take(watch.current));
    update();
    return watch.listen(update);
  }, [watch]);
  return value;
}

/** Must be called inside a `WatchContext`. */
export function useWatch(): ClusterWatch {
  const watch = useContext(WatchContext);
  if (watch === undefined) throw new Error("This component must be inside a WatchContext");
  return watch;
}

/** Must be called inside a `WatchContext`. */
export function useWatched<T>(take: (watched: Watched) => T): T {
  return useWatchedBy(useWatch(), take);
}
