/** The commands for a mount's directory that was changed while it was not mounted. */
import { visibleLines } from "../../common/table_format.ts";
import { UsageError } from "../../common/usage_error.ts";
import type { LocalChangeOptions, MountContext } from "../../mount/mount_options.ts";
import { clientCommand, type ClientContext, type ConnectionOptions } from "../connection/client_command.ts";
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
  ],
  examples: [
    "walraft files upload pb_data",
    "walraft files upload pb_data --replicate data.db=shop --files shop-files",
  ],
  notes:
    `Stop the standby and then the owner first. The upload fails if the cluster has changed the same files.

${DEFAULTS} Otherwise,
the given options replace the recorded ones, which is also how an existing mount starts to use --files.`,
  read: (given) => ({ ...readOptions(given), mayDelete: given.delete }),
  run: (options, context) =>
    run(options, context, (commands, mount) => commands.upload(options, options.mayDelete, mount)),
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
