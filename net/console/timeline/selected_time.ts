/**
 * A point on the timeline. The URL stores both the time and the log index of the selected change. Both are
 * needed because the timeline merges changes as they age, so the selected change may disappear from the list.
 */
import type { AsOf, PastChange } from "../../client/mod.ts";

export type PointInTime = Pick<PastChange, "time" | "index">;

/** Prefers the log index, because several changes can share a timestamp. */
export function toAsOf({ time, index }: PointInTime): AsOf {
  return index ?? time;
}

export function isSamePointInTime(a: PointInTime | undefined, b: PointInTime | undefined): boolean {
  return a?.index === b?.index && (a?.index !== undefined || a?.time.getTime() === b?.time.getTime());
}

/**
 * Encodes a point in time as URL segments. If `pointInTime` is undefined, the segments refer to the current
 * state.
 */
export function toRest(pointInTime: PointInTime | undefined): string[] {
  if (pointInTime === undefined) return ["now"];
  return [
    pointInTime.time.toISOString(),
    ...(pointInTime.index === undefined ? [] : [String(pointInTime.index)]),
  ];
}

/**
 * Decodes URL segments, returning undefined for the present.
 * @param otherwise the result if the URL has no valid time
 */
export function fromRest(
  [text = "", index = ""]: readonly string[],
  otherwise: PointInTime | undefined,
): PointInTime | undefined {
  if (text === "now") return undefined;
  const time = new Date(text);
  return Number.isNaN(time.getTime())
    ? otherwise
    : { time, index: /^\d{1,15}$/.test(index) ? Number(index) : undefined };
}

/**
 * Returns the last change before a point in time.
 * @param changes sorted oldest first
 */
export function changeBefore(
  changes: readonly PastChange[],
  pointInTime: PointInTime,
): PastChange | undefined {
  return changes.findLast(({ time, index }) =>
    index !== undefined && pointInTime.index !== undefined
      ? index < pointInTime.index
      : time < pointInTime.time
  );
}
