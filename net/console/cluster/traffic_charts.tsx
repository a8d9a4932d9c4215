import { useMemo, useState } from "preact/hooks";
import { formatClock, formatDuration, formatRate } from "../parts/format.ts";
import { Curve } from "./curve.tsx";
import { type CallCurves, toSeries } from "./traffic_series.ts";
import type { TrafficResponse } from "./use_traffic.ts";
import "./traffic.css";

/** Charts client throughput and latency across all nodes. */
export function TrafficCharts({ traffic, memory, problem }: TrafficResponse) {
  const [pointed, setPointed] = useState<number>();
  const series = useMemo(() => traffic === undefined ? undefined : toSeries(memory, traffic.stepMs), [
    memory,
  ]);
  // Reserve the space so that the layout does not shift when the data arrives.
  if (series === undefined) {
    return <section class="traffic">{problem === undefined ? null : <p role="alert">{problem}</p>}</section>;
  }
  const { times, reads, writes } = series;
  const at = pointed ?? times.length - 1;
  const time = times[at];
  const shared = { times, at, onPoint: setPointed };
  return (
    <section class="traffic">
      <header>
        <h2>Traffic</h2>
        <p class="quiet">
          {pointed === undefined || time === undefined
            ? "all nodes"
            : `all nodes, at ${formatClock(new Date(time * 1_000))}`}
        </p>
      </header>
      <RateChart name="Writes" calls={writes} {...shared} />
      <RateChart name="Reads" calls={reads} {...shared} />
      <LatencyChart name="Write latency" calls={writes} {...shared} />
      <LatencyChart name="Read latency" calls={reads} {...shared} />
      {problem === undefined ? null : <p role="alert">{problem}</p>}
    </section>
  );
}

interface ChartProps {
  readonly name: string;
  readonly calls: CallCurves;
  readonly times: readonly number[];
  /** The index of the sample whose values appear in the caption. */
  readonly at: number;
  readonly onPoint: (at: number | undefined) => void;
}

function RateChart({ name, calls: { rates }, at, ...rest }: ChartProps) {
  const curves = useMemo(() => [rates], [rates]);
  const rate = rates[at] ?? undefined;
  return (
    <figure>
      <figcaption>
        <h3>{name}</h3>
        <span>
          {rate === undefined ? "–" : (
            <>
              <b>{formatRate(rate)}</b> per second
            </>
          )}
        </span>
      </figcaption>
      <Curve curves={curves} format={formatRate} {...rest} />
    </figure>
  );
}

function LatencyChart({ name, calls: { medianMs, p99Ms }, at, ...rest }: ChartProps) {
  const curves = useMemo(() => [medianMs, p99Ms], [medianMs, p99Ms]);
  const [median, slowest] = [medianMs[at] ?? undefined, p99Ms[at] ?? undefined];
  return (
    <figure>
      <figcaption>
        <h3>{name}</h3>
        {median === undefined ? <span>–</span> : (
          <span>
            p50 <b class="first">{formatDuration(median)}</b>, p99{" "}
            <b class="second">{slowest === undefined ? "–" : formatDuration(slowest)}</b>
          </span>
        )}
      </figcaption>
      <Curve curves={curves} isLogarithmic format={formatDuration} {...rest} />
    </figure>
  );
}
