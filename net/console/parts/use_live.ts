import type { Inputs } from "preact/hooks";
import { useEffect, useRef } from "preact/hooks";
import { type Loaded, useLoaded } from "./use_loaded.ts";

/** The pause between polls, which is short enough for changes to appear within a second. */
const PAUSE_MS = 700;

/**
 * Like `useLoaded`, but keeps polling while the page is visible.
 * @param isLive false to load only once
 */
export function useLive<T>(
  load: (signal: AbortSignal) => Promise<T>,
  inputs: Inputs,
  isLive = true,
  pauseMs = PAUSE_MS,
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
    // Wait at least as long as the load took, so that polling keeps the node busy at most half the time.
    const tookMs = performance.now() - beganMs.current;
    const timer = setTimeout(next, Math.max(pauseMs, tookMs));
    return () => {
      clearTimeout(timer);
      end.abort();
    };
  }, [isLoading, isLive, reload]);
  return loaded;
}
