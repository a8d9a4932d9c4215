/**
 * A backup is normally private, and in rollback mode. One that takes the place of a mounted database becomes the
 * application's own file again.
 */
import { HEADER_BYTES } from "../../../core/pages/database_header.ts";
import { presentToMount } from "../../../core/pages/external_mark.ts";
import type { Output } from "../terminal/output.ts";

export interface LocalPlace {
  readonly mode: number;
  readonly uid: number;
  readonly gid: number;
  /** The file in the placeholder, if that still exists. */
  readonly record?: string;
}

/** Gives the temporary file the database's journal mode, owner and mode, and removes any placeholder at `path`. */
export async function prepareLocalFile(
  partial: string,
  path: string,
  { mode, uid, gid, record }: LocalPlace,
  output: Output,
): Promise<void> {
  using file = await Deno.open(partial, { read: true, write: true });
  const header = new Uint8Array(HEADER_BYTES);
  await file.read(header);
  presentToMount(header);
  await file.seek(0, Deno.SeekMode.Start);
  await file.write(header);
  await Deno.chmod(partial, mode);
  // A user other than root can still choose among its own groups.
  await Deno.chown(partial, uid, gid).catch(async () => {
    await Deno.chown(partial, null, gid).catch(() => {});
    output.stderr(
      `Warning: cannot give ${path} its owner on the mount; as root, run chown ${uid}:${gid} on it\n`,
    );
  });
  await file.sync();
  if (record === undefined) return;
  await Deno.remove(record);
  await Deno.remove(path);
}
