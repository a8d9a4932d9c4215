/** The mode of the directory itself. Many applications protect their data with nothing else. */
import { messageOf } from "../../base/thrown.ts";
import { DirectoryError } from "./errors.ts";
import type { LocalDirectory } from "./ports.ts";
import { FileType, TOP } from "./stored_format.ts";

/** The owner's permissions and the special bits belong to each machine. */
const GROUP_AND_OTHERS = 0o077;

/** Returns the value to store. It is never 0, which means that no mode was stored. */
export function topModeOf(disk: LocalDirectory): number {
  return FileType.directory | disk.status(TOP)!.mode & 0o777;
}

/** Removes the permissions that the stored mode lacks. Only a directory that this mount created also gains any. */
export function adoptTopMode(disk: LocalDirectory, stored: number): void {
  if (stored === 0) return;
  const status = disk.status(TOP)!;
  const shared = (disk.isNew ? stored : stored & status.mode) & GROUP_AND_OTHERS;
  const mode = status.mode & ~GROUP_AND_OTHERS | shared;
  if (mode === status.mode) return;
  try {
    disk.setAttributes(TOP, { ...status, mode });
  } catch (error) {
    const [present, wanted] = [status.mode, mode].map((each) => (each & 0o7777).toString(8));
    throw new DirectoryError(
      `its mode ${present} allows more than it did on the last owner, and cannot be changed (${
        messageOf(error)
      }). Make the mount's user its owner, or run chmod ${wanted} on it`,
    );
  }
}
