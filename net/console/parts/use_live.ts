import type { Inputs } from "preact/hooks";
import { useEffect, useRef } from "preact/hooks";
import { type Loaded, useLoaded } from "./use_loaded.ts";

/** What changes is seen within a second. */
const PAUSE_MS = 700;

/** Loads as `useLoaded` does, and again and again as long as somebody can see the page. @param isLive else it is loaded once */
export function useLive<T>(
  load: (signal: AbortSignal) => Promise<T>,
  inputs: Inputs,
  isLive = true,
): Loaded<T> {
  const loaded = useLoaded(load, inputs);
  const { isLoading, reload } = loaded;
  const beganMs = useRef(0);
  useEffect(() => {
    if (isLoading) beganMs.current = performance.now();
    if (isLoading || !isLive) return;
    const end = new AbortController();
    const next = () => {
      if (document.hidden) {
        document.addEventListener("visibilitychange", reload, { once: true, signal: end.signal });
      } else {
        reload();
      }
    };
    // What takes long keeps a node busy half of the time at most.
    const tookMs = performance.now() - beganMs.current;
    const timer = setTimeout(next, Math.max(PAUSE_MS, tookMs));
    return () => {
      clearTimeout(timer);
      end.abort();
    };
  }, [isLoading, isLive, reload]);
  return loaded;
}
