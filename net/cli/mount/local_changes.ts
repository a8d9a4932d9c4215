/** The commands for a mount's directory that was changed while it was not mounted. */
import { visibleLines } from "../../common/visible_text.ts";
import { UsageError } from "../../common/usage_error.ts";
import type { LocalChangeOptions, MountContext } from "../../mount/mount_options.ts";
import {
  clientCommand,
  type ClientContext,
  type ConnectionOptions,
  UPLOAD,
} from "../connection/client_command.ts";
import { DIRECTORY_OPTIONS, readDirectoryOptions } from "./directory_options.ts";

const ARGS = [{ name: "<directory>", help: "the mount's directory, which must not be mounted" }] as const;
const DEFAULTS =
  "Without --replicate, --files and --exclude, the command uses the options from the last mount.";

export const FILES_UPLOAD = clientCommand({
  name: "files upload",
  summary: "send a stopped mount's local changes or new options to the cluster (experimental; Linux)",
  args: ARGS,
  options: [
    ...DIRECTORY_OPTIONS,
    {
      kind: "boolean",
      name: "delete",
      default: false,
      help: "also delete the files that were deleted locally",
    },
    {
      kind: "boolean",
      name: "replace",
      default: false,
      help:
        "replace all of the mount's files and named databases with the directory's, and keep a copy of them",
    },
  ],
  examples: [
    "walraft files upload pb_data",
    "walraft files upload pb_data --replicate data.db=shop --files shop-files",
    "walraft files upload restored --files shop-files --replace",
  ],
  notes:
    `Stop the standby and then the owner first. The upload fails if the cluster has changed the same files.

${DEFAULTS} Otherwise,
the given options replace the recorded ones, which is also how an existing mount starts to use --files.

Use --replace to restore a backup, also after a crash. It cannot change the options, and it prints the command that
undoes it. Unlike other options, it is read only from the command line.`,
  read: (given, reader) => ({
    ...readOptions(given),
    mayDelete: given.delete,
    // An existing WALRAFT_REPLACE, or the same setting in a configuration file, is meant for walraft restore.
    replaces: given.replace && reader.source("replace") === "flag",
  }),
  run: (options, context) =>
    run(options, context, (commands, mount) =>
      options.replaces
        ? commands.replace(options, {
          urls: options.urls.join(),
          branch: (database, name) =>
            context.client.database(database).branch(name, {
              signal: context.signal,
              timeoutMs: UPLOAD.defaultMs,
            }),
        }, mount)
        : commands.upload(options, options.mayDelete, mount)),
});

export const FILES_SET_ASIDE = clientCommand({
  name: "files set-aside",
  summary: "replace a stopped mount's local changes with the cluster's files (experimental; Linux)",
  args: ARGS,
  options: DIRECTORY_OPTIONS,
  examples: ["walraft files set-aside pb_data"],
  notes: `Local files that differ from the cluster's move to .walraft/set-aside in the directory.

${DEFAULTS}`,
  read: readOptions,
  run: (options, context) => run(options, context, (commands, mount) => commands.setAside(options, mount)),
});

function readOptions(
  given: Parameters<typeof readDirectoryOptions>[0],
): Omit<LocalChangeOptions, "timeoutMs"> {
  if (given.files === undefined && given.replicate.length + given.exclude.length > 0) {
    throw new UsageError(
      "Pass all of the mount's --replicate, --files and --exclude options, or none of them",
    );
  }
  return readDirectoryOptions(given);
}

async function run(
  options: ConnectionOptions,
  context: ClientContext,
  work: (
    commands: typeof import("../../mount/directory/local_change_commands.ts"),
    mount: MountContext,
  ) => Promise<string>,
): Promise<number> {
  const { withMountContext } = await import("./start_mount.ts");
  const summary = await withMountContext(
    "files",
    options,
    context,
    async (mount) => work(await import("../../mount/directory/local_change_commands.ts"), mount),
  );
  context.output.stdout(`${visibleLines(summary)}\n`);
  return 0;
}
