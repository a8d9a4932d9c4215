import { useEffect, useState } from "preact/hooks";
import type { Client, Traffic } from "../../client/mod.ts";
import { messageOf } from "../parts/messages.ts";
import { remember, type TrafficMemory } from "./traffic_series.ts";

/** Nodes have a new step every 5 s. */
const PAUSE_MS = 2_500;

export interface TrafficResponse {
  /** Undefined until the first answer. */
  readonly traffic: Traffic | undefined;
  /** With what silent nodes said before. */
  readonly memory: TrafficMemory;
  /** Why the last question got none. */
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
