import { UsageError } from "../../common/usage_error.ts";
import type { UserOption } from "../../mount/mount_options.ts";

/** The next number means "unchanged" in system calls. */
const ID_MAX = 2 ** 32 - 2;

export function readUser(text: string): UserOption {
  const parts = text.split(":").map((part) => /^\d+$/.test(part) ? Number(part) : part);
  const [user = "", group] = parts;
  const isValid = (part: string | number): boolean =>
    typeof part === "number" ? part <= ID_MAX : /^[^\s-][^\s]*$/.test(part);
  if (parts.length <= 2 && parts.every(isValid)) return { user, group };
  throw new UsageError(`Cannot use --user "${text}": specify USER or USER:GROUP, as in app or 1000:1000`);
}
