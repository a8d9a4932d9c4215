import { resolve } from "node:path";
import { UsageError } from "../../common/usage_error.ts";
import { command, EXIT } from "../command.ts";

/** The launcher's first line names its shell below this path. Older kernels read only 127 bytes of that line. */
const MOUNTED_PATH = /^(\/[\w.+@-]+)+$/;
const MOUNTED_PATH_BYTES_MAX = 96;

export const COPY_PROGRAM = command({
  name: "copy-program",
  summary: "copy walraft and its libraries for a mount in another container image (Linux)",
  args: [{ name: "<directory>", help: "a volume that the application's container also has" }],
  options: [{
    kind: "text",
    name: "mounted-at",
    value: "PATH",
    help: "the directory's path in the application's container (default: its path here)",
  }],
  examples: ["walraft copy-program /walraft", "walraft copy-program /shared --mounted-at /opt/walraft"],
  notes:
    `Run this in the image from walraft service --container. PATH/walraft then works in any Linux image, even one
without glibc or a shell. It can mount and administer a cluster, but it cannot run nodes.

Repeat the command to upgrade the copy. The former version's files stay, because a mount may be using them.`,
  read({ directory, mountedAt }) {
    const path = mountedAt === undefined || mountedAt.startsWith("/")
      ? resolve(mountedAt ?? directory)
      : mountedAt;
    if (MOUNTED_PATH.test(path) && path.length <= MOUNTED_PATH_BYTES_MAX) {
      return { directory, mountedAt: path };
    }
    throw new UsageError(
      `Cannot run a copy from "${path}": pass --mounted-at with an absolute path such as /walraft, which has at ` +
        `most ${MOUNTED_PATH_BYTES_MAX} letters, digits and characters from /._+@-`,
    );
  },
  async run({ directory, mountedAt }, context) {
    await (await import("./program_copy.ts")).copyProgram(directory, mountedAt, context.entry);
    context.output.stdout(
      `Copied walraft ${context.version} to ${directory}; run it as ${mountedAt}/walraft\n`,
    );
    return EXIT.ok;
  },
});
