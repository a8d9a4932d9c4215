import type { Sample } from "./cluster_watch.ts";
import { laneShapes, type LaneSize } from "./lane_shapes.ts";

const WIDTH = 1_200;
const HEIGHT = 36;
const LINE = 2;

export type LaneProps = Pick<LaneSize, "nowMs" | "spanMs" | "top"> & { readonly samples: readonly Sample[] };

/**
 * Draws a chart of one node's recent history. The chart is hidden from screen readers, which use the event
 * list instead.
 */
export function Lane({ samples, ...scale }: LaneProps) {
  return (
    <svg class="lane" viewBox={`0 0 ${WIDTH} ${HEIGHT}`} preserveAspectRatio="none" aria-hidden="true">
      {laneShapes(samples, { ...scale, width: WIDTH, height: HEIGHT }).map(({ state, x, width, columns }) => (
        <g key={x} class={state}>
          <rect x={x} y="0" width={width} height={HEIGHT} />
          {/* The baseline shows the node's state even when there are no writes. */}
          <path d={`M${x} ${HEIGHT - LINE}h${width}v${LINE}h${-width}Z${columns}`} />
        </g>
      ))}
    </svg>
  );
}
