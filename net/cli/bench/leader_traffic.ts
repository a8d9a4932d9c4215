/** Measures the bytes between nodes at the leader, through which all replication passes. */
import { outgoingFetch } from "../../common/fetch/proxy_bypass.ts";
import { trustingFetch } from "../../common/fetch/trusting_fetch.ts";
import type { ConnectionOptions } from "../connection/client_command.ts";
import type { Measurement } from "./bench_report.ts";

/** The figure is optional, so an unreachable node must not delay the report for long. */
const METRICS_MS_MAX = 5_000;

/** A term has only one leader, and ends if that node restarts, so the samples of one term are comparable. */
type Sample = { readonly term: number; readonly bytes: number } | { readonly failure: string };

export async function sampleTraffic(
  urls: readonly string[],
  { token, authority }: ConnectionOptions,
): Promise<Sample> {
  const send = authority === undefined ? outgoingFetch : trustingFetch(authority);
  const headers = token === undefined ? {} : { authorization: `Bearer ${token}` };
  const ended = new AbortController();
  const timer = setTimeout(() => ended.abort(), METRICS_MS_MAX);
  let failure = "the leader's metrics are unreachable; include the leader in --url";
  const sample = await Promise.any(urls.map(async (url) => {
    const response = await send(`${url}/metrics`, { headers, signal: ended.signal, redirect: "manual" });
    if ([401, 403].includes(response.status)) failure = "reading metrics requires a monitor or admin token";
    const text = await response.text();
    const metric = (name: string): number => Number(new RegExp(`^walraft_${name} (.+)`, "m").exec(text)?.[1]);
    const bytes = metric("peer_sent_bytes_total") + metric("peer_received_bytes_total");
    if (metric("is_leader") !== 1 || Number.isNaN(bytes)) throw new Error(`${url} has no leader metrics`);
    return { term: metric("raft_term"), bytes };
  })).catch(() => ({ failure }));
  clearTimeout(timer);
  ended.abort();
  return sample;
}

type Replicated = Pick<Measurement, "replicatedBytesPerWrite" | "notMeasuredReason">;

export function bytesPerWrite(before: Sample, after: Sample, writes: number): Replicated {
  const none = (notMeasuredReason: string): Replicated => ({
    replicatedBytesPerWrite: undefined,
    notMeasuredReason,
  });
  if (writes === 0) return none("there were no writes");
  if ("failure" in before) return none(before.failure);
  if ("failure" in after) return none(after.failure);
  if (before.term !== after.term) return none("the leader changed");
  return {
    replicatedBytesPerWrite: Math.round((after.bytes - before.bytes) / writes),
    notMeasuredReason: undefined,
  };
}
