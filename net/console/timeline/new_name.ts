import type { Me } from "../../client/mod.ts";
import { formatTime } from "../parts/format.ts";
import { hasPermission } from "../session.ts";

/** The maximum length of a database name. */
const LENGTH_MAX = 64;

/**
 * Proposes a database name that the token can create, such as `shop-undone-20261220-101500`. Returns
 * undefined if there is none.
 */
export function proposeName(me: Me, database: string, word: string, time: Date): string | undefined {
  const ending = `${word}-${formatTime(time).replace(/[-:]/g, "").replace(" ", "-")}`;
  const nameWithin = (space: number): string =>
    `${database.slice(0, Math.max(0, space - ending.length - 1))}-${ending}`;
  const fitted = me.grants.map(({ database: pattern }) => pattern).filter((pattern) => pattern.includes("*"))
    .map((pattern) => pattern.replace("*", nameWithin(LENGTH_MAX - pattern.length)).replaceAll("*", ""));
  return [nameWithin(LENGTH_MAX), ...fitted].find((name) =>
    name.length <= LENGTH_MAX && hasPermission(me, "schema", name)
  );
}
