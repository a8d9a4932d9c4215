import type { Me } from "../../client/mod.ts";
import { formatTime } from "../parts/format.ts";
import { hasRight } from "../session.ts";

/** Of the name of a database. */
const LENGTH_MAX = 64;

/** A name for a further database that the token may create, such as `shop-undone-20261220-101500`; undefined: it may create none. */
export function proposeName(me: Me, database: string, word: string, time: Date): string | undefined {
  const ending = `${word}-${formatTime(time).replace(/[-:]/g, "").replace(" ", "-")}`;
  const tokenRequest = (space: number): string =>
    `${database.slice(0, Math.max(0, space - ending.length - 1))}-${ending}`;
  const fitted = me.grants.map(({ database: pattern }) => pattern).filter((pattern) => pattern.includes("*"))
    .map((pattern) => pattern.replace("*", tokenRequest(LENGTH_MAX - pattern.length)).replaceAll("*", ""));
  return [tokenRequest(LENGTH_MAX), ...fitted].find((name) =>
    name.length <= LENGTH_MAX && hasRight(me, "schema", name)
  );
}
