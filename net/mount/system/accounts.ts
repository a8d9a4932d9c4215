/** Looks up users and groups through libc, so that the system's name services apply. */
import { cString, libc, type RawText, toRaw } from "./libc.ts";

/** The offsets in `struct passwd` and `struct group`. */
const Field = { name: 0, id: 16, gid: 20, home: 32 } as const;
/** Linux's limit. */
const GROUPS_MAX = 65_536;

export interface Account {
  readonly name: RawText;
  readonly uid: number;
  readonly gid: number;
  readonly home: RawText;
  /** Includes `gid`. */
  readonly groups: readonly number[];
}

export function findAccount(user: string | number): Account | undefined {
  const found = typeof user === "number" ? libc.getpwuid(user) : libc.getpwnam(cString(toRaw(user)));
  if (found === null) return undefined;
  const view = new Deno.UnsafePointerView(found);
  const [uid, gid] = [view.getUint32(Field.id), view.getUint32(Field.gid)];
  const [name, home] = [textAt(view, Field.name), textAt(view, Field.home)];
  const groups = new Uint32Array(GROUPS_MAX);
  const count = libc.getgrouplist(cString(name), gid, groups, Int32Array.of(GROUPS_MAX));
  return { name, uid, gid, home, groups: [...groups.subarray(0, Math.max(0, count))] };
}

export function findGroup(name: string): number | undefined {
  const found = libc.getgrnam(cString(toRaw(name)));
  return found === null ? undefined : new Deno.UnsafePointerView(found).getUint32(Field.id);
}

function textAt(view: Deno.UnsafePointerView, offset: number): RawText {
  const pointer = view.getPointer(offset);
  return pointer === null ? "" : toRaw(Deno.UnsafePointerView.getCString(pointer));
}
