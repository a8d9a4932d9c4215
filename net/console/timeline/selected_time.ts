/**
 * A point on the timeline. The URL stores both the time and the log index of the selected change. Both are
 * needed because the timeline merges changes as they age, so the selected change may disappear from the list.
 */
import type { AsOf, PastChange } from "../../client/mod.ts";

export interface PointInTime extends Pick<PastChange, "time" | "index"> {
  /** Whether only the log entry at `index` is selected, and not the group that contains it. */
  readonly isSingle?: boolean;
}

/** Prefers the log index, because several changes can share a timestamp. */
export function toAsOf({ time, index }: PointInTime): AsOf {
  return index ?? time;
}

export function isSamePointInTime(a: PointInTime | undefined, b: PointInTime | undefined): boolean {
  return a?.index === b?.index && a?.isSingle === b?.isSingle &&
    (a?.index !== undefined || a?.time.getTime() === b?.time.getTime());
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
    ...(pointInTime.isSingle ? ["single"] : []),
  ];
}

/**
 * Decodes URL segments, returning undefined for the present.
 * @param otherwise the result if the URL has no valid time
 */
export function fromRest(
  [text = "", index = "", scope]: readonly string[],
  otherwise: PointInTime | undefined,
): PointInTime | undefined {
  if (text === "now") return undefined;
  const time = new Date(text);
  if (Number.isNaN(time.getTime())) return otherwise;
  if (!/^\d{1,15}$/.test(index)) return { time, index: undefined };
  return { time, index: Number(index), ...scope === "single" && { isSingle: true } };
}

/**
 * Returns the last change before a point in time.
 * @param changes sorted oldest first
 * @param historyIndex the oldest index that the nodes can read
 */
export function changeBefore(
  changes: readonly PastChange[],
  pointInTime: PointInTime,
  historyIndex = Infinity,
): PastChange | undefined {
  if (pointInTime.isSingle && pointInTime.index! > historyIndex) {
    return { time: pointInTime.time, index: pointInTime.index! - 1, bytes: 0, source: "log" };
  }
  return changes.findLast(({ time, index }) =>
    index !== undefined && pointInTime.index !== undefined
      ? index < pointInTime.index
      : time < pointInTime.time
  );
}
