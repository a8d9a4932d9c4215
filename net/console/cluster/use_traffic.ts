import { useEffect, useState } from "preact/hooks";
import { messageOf } from "../../../core/base/thrown.ts";
import type { Client, Traffic } from "../../client/mod.ts";
import { remember, type TrafficMemory } from "./traffic_series.ts";

/** The pause between polls. Nodes record a new sample every 5 seconds. */
const PAUSE_MS = 2_500;

export interface TrafficResponse {
  /** Undefined until the first response arrives. */
  readonly traffic: Traffic | undefined;
  /** The traffic history, including earlier data from nodes that are now unreachable. */
  readonly memory: TrafficMemory;
  /** The error message if the last request failed. */
  readonly problem: string | undefined;
}

export function useTraffic(client: Client): TrafficResponse {
  const [response, setResponse] = useState<TrafficResponse>({
    traffic: undefined,
    memory: new Map(),
    problem: undefined,
  });
  useEffect(() => {
    const end = new AbortController();
    const ask = async () => {
      try {
        const traffic = await client.traffic({ signal: end.signal });
        setResponse(({ memory }) => ({ traffic, memory: remember(memory, traffic), problem: undefined }));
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
