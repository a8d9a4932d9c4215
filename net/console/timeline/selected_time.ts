/** A moment of the timeline. The address has all of it, because the list takes changes together as they get older. Pure. */
import type { AsOf, PastChange } from "../../client/mod.ts";

export type PointInTime = Pick<PastChange, "time" | "index">;

/** Several changes may have one time, but an index is one state. */
export function toAsOf({ time, index }: PointInTime): AsOf {
  return index ?? time;
}

export function isSamePointInTime(a: PointInTime | undefined, b: PointInTime | undefined): boolean {
  return a?.index === b?.index && (a?.index !== undefined || a?.time.getTime() === b?.time.getTime());
}

/** @param moment undefined: now */
export function toRest(pointInTime: PointInTime | undefined): string[] {
  if (pointInTime === undefined) return ["now"];
  return [
    pointInTime.time.toISOString(),
    ...(pointInTime.index === undefined ? [] : [String(pointInTime.index)]),
  ];
}

/** Undefined: now. @param otherwise where the address names no moment */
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

/** The last change before a moment. @param changes the oldest first */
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
