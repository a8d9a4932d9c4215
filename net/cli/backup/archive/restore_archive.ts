import { DATABASE_NAME_PATTERN } from "../../../../core/base/limits.ts";
import type { ClientContext, ConnectionOptions } from "../../connection/client_command.ts";
import { FleetRestore } from "../fleet_restore.ts";
import type { RestoreCopyOptions } from "../restore.ts";
import { ArchiveSource } from "./archive_source.ts";
import { runRestoreAll } from "./restore_all.ts";
import { runRestoreOne } from "./restore_one.ts";

/** Runs `walraft restore` when the source is an archive. */
export async function runRestoreArchive(
  { database, path, timeMs, encryption, ...rest }: RestoreCopyOptions & Pick<ConnectionOptions, "timeoutMs">,
  context: ClientContext,
): Promise<number> {
  const options = { ...rest, asOf: timeMs === undefined ? undefined : { wallMs: timeMs } };
  const access = { allowsInstanceRole: rest.archiveInstanceRole, encryption };
  using source = await ArchiveSource.open(path, context, access);
  if (database === undefined && !source.isSingleDatabase) {
    const fleet = await FleetRestore.open(context);
    return await runRestoreAll(source, { ...options, fleet }, fleet?.context ?? context);
  }
  const directory = (source.isSingleDatabase ? source.directories[0] : database) as string;
  const name = database ?? directory;
  if (DATABASE_NAME_PATTERN.test(name)) return await runRestoreOne(source, directory, name, options, context);
  throw new Error(
    `"${name}" is not a valid database name; restore it under another name: walraft restore NAME "${path}"`,
  );
}
