import { useEffect, useRef } from "preact/hooks";
import uPlot from "uplot";
import "uplot/dist/uPlot.min.css";
import { formatClock } from "../parts/format.ts";
import { MEMORY_MS } from "./traffic_series.ts";

type Values = readonly (number | null)[];

interface CurveProps {
  /** Unix times in seconds. */
  readonly times: readonly number[];
  /** One or two series. The second is drawn in the warning color. */
  readonly curves: readonly Values[];
  /** Whether to use a logarithmic scale. On a linear scale, one slow call would flatten the rest of the curve. */
  readonly isLogarithmic?: boolean;
  /** Formats the y-axis labels. */
  readonly format: (value: number) => string;
  /**
   * Called with an index into `times` while the pointer is over any of the charts, and with undefined when
   * the pointer leaves.
   */
  readonly onPoint: (at: number | undefined) => void;
}

/** Charts with the same sync key share one cursor. */
const SYNC = "traffic";
const HEIGHT = 120;
/** The minimum time span of the x-axis, which matters when the cluster has just started. */
const SPAN_S_MIN = 120;

/** A line chart that adapts to its container's width and the page's color scheme. */
export function Curve(props: CurveProps) {
  const place = useRef<HTMLDivElement>(null);
  const chart = useRef<uPlot | undefined>(undefined);
  const latest = useRef(props);
  latest.current = props;
  useEffect(() => {
    const host = place.current;
    if (host === null) return;
    const made = new uPlot(optionsFor(host, latest), dataOf(latest.current), host);
    chart.current = made;
    const sizes = new ResizeObserver(() => made.setSize({ width: host.clientWidth, height: HEIGHT }));
    sizes.observe(host);
    const scheme = matchMedia("(prefers-color-scheme: dark)");
    const redraw = () => made.redraw();
    scheme.addEventListener("change", redraw);
    return () => {
      scheme.removeEventListener("change", redraw);
      sizes.disconnect();
      made.destroy();
    };
  }, []);
  useEffect(() => chart.current?.setData(dataOf(props)), [props.times, props.curves]);
  return <div ref={place} class="curve" aria-hidden="true" />;
}

function dataOf({ times, curves }: CurveProps): uPlot.AlignedData {
  return [[...times], ...curves.map((values) => [...values])];
}

function optionsFor(host: HTMLElement, latest: { readonly current: CurveProps }): uPlot.Options {
  // A canvas cannot use CSS custom properties, so resolve the color through an element's computed style.
  const color = (name: string) => () => {
    host.style.color = `var(${name})`;
    return getComputedStyle(host).color;
  };
  const font = `11px ${getComputedStyle(host).fontFamily}`;
  const axis = { font, stroke: color("--quiet"), ticks: { show: false } };
  const curve = (name: string, fill?: string): uPlot.Series => ({
    stroke: color(name),
    width: 1.5,
    points: { show: false },
    ...(fill === undefined ? {} : { fill: color(fill) }),
  });
  const { isLogarithmic = false, curves } = latest.current;
  return {
    width: host.clientWidth,
    height: HEIGHT,
    legend: { show: false },
    padding: [8, 16, 0, 0],
    cursor: { y: false, drag: { x: false, y: false }, sync: { key: SYNC } },
    scales: {
      x: {
        range: (_, min, max) => [Math.max(max - MEMORY_MS / 1_000, Math.min(min, max - SPAN_S_MIN)), max],
      },
      y: isLogarithmic
        ? { distr: 3, range: (_, min, max) => [decade(min, Math.floor), decade(max, Math.ceil)] }
        : { range: (_, _min, max) => [0, Math.max(max * 1.1, 1)] },
    },
    axes: [
      {
        ...axis,
        size: 26,
        gap: 8,
        space: 90,
        grid: { show: false },
        values: (_, times) => times.map((time) => formatClock(new Date(time * 1_000)).slice(0, 5)),
      },
      {
        ...axis,
        size: (_, labels) =>
          10 + 7 * (labels ?? []).reduce((longest, label) => Math.max(longest, label.length), 1),
        gap: 6,
        space: 36,
        grid: { stroke: color("--line"), width: 1 },
        ...(isLogarithmic
          ? { splits: (_, __, min, max) => decades(min, max), filter: (_, splits) => splits }
          : {}),
        values: (_, values) => values.map((value) => latest.current.format(value)),
      },
    ],
    series: [
      {},
      ...curves.map((_, i) =>
        i > 0 ? curve("--warn") : curve("--accent", isLogarithmic ? undefined : "--accent-ground")
      ),
    ],
    hooks: { setCursor: [({ cursor }) => latest.current.onPoint(cursor.idx ?? undefined)] },
  };
}

/** Rounds a value up or down to a power of ten. */
function decade(value: number | null, round: (value: number) => number): number {
  return 10 ** round(Math.log10(Math.max(value ?? 1, 0.1)));
}

function decades(min: number, max: number): number[] {
  const first = Math.round(Math.log10(min));
  return Array.from({ length: Math.round(Math.log10(max)) - first + 1 }, (_, i) => 10 ** (first + i));
}
