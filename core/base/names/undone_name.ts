/** A rollback keeps the replaced database under a new name. This module generates the default name. */
import { LIMITS } from "../limits.ts";
import { timeText } from "../text/time_text.ts";

const SUFFIX = /-undone-\d{8}-\d{6}(?:-\d+)?(?:-auto(?:-[0-9a-f]+)?)?$/;

/** Every copy's name starts with at least this much of its database's name. */
export const UNTRUNCATED_LENGTH = 20;

/**
 * Returns a name such as `shop-undone-20261220-101500`, with the time in UTC. A long name is truncated.
 *
 * @param count distinguishes rollbacks within one second, starting at 1
 * @param ending marks a copy that the next replacement of its database may drop: `-auto`, or `-auto-HASH`
 */
export function undoneName(name: string, wallMs: number, count: number, ending = ""): string {
  return withSuffix(name, `-undone-${timeInName(wallMs)}${count === 1 ? "" : `-${count}`}${ending}`);
}

/** Whether `keepAs` has the form that `undoneName` returns for this database. */
export function isUndoneNameOf(name: string, keepAs: string): boolean {
  const [suffix] = SUFFIX.exec(keepAs) ?? [];
  return suffix !== undefined && keepAs === withSuffix(name, suffix);
}

/** Whether the name has the form that `undoneName` returns for any database. */
export function isUndoneName(name: string): boolean {
  return SUFFIX.test(name);
}

/**
 * Returns the name from which `undoneName` generated this one, or undefined if it has another form.
 * `mayBeTruncated` is set if the result may be only the start of that name.
 */
export function originalOf(copy: string): { name: string; mayBeTruncated: boolean } | undefined {
  const name = copy.replace(SUFFIX, "");
  return name === copy ? undefined : { name, mayBeTruncated: copy.length >= LIMITS.databaseNameLengthMax };
}

/** Returns the start of every generated name of the database's copies, and of their copies. */
export function copyPrefixOf(name: string): string {
  return `${name}-undone-`.slice(0, UNTRUNCATED_LENGTH);
}

/** Whether a generated name has a time up to `wallMs`. For a copy of a copy, the first copy's time counts. */
export function isUndoneBy(copy: string, wallMs: number): boolean {
  const [, time] = /-undone-(\d{8}-\d{6})/.exec(copy) ?? [];
  return time !== undefined && time <= timeInName(wallMs);
}

/** Whether a generated name ends in a hash of its database's name. */
export function hasHash(copy: string): boolean {
  return /-auto-[0-9a-f]+$/.test(copy);
}

function timeInName(wallMs: number): string {
  return timeText(wallMs).slice(0, 19).replaceAll(/[-:]/g, "").replace("T", "-");
}

function withSuffix(name: string, suffix: string): string {
  return name.slice(0, LIMITS.databaseNameLengthMax - suffix.length) + suffix;
}
