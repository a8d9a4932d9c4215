import { EXIT } from "../command.ts";
import { clientCommand } from "../connection/client_command.ts";

export const TAKE_ARCHIVE = clientCommand({
  name: "take-archive",
  summary: "resume archiving after another cluster wrote to the archive",
  args: [],
  options: [],
  examples: ["walraft take-archive --url http://127.0.0.1:4001"],
  notes:
    `A cluster stops archiving if a copy of the cluster wrote to its archive, or if a recovered or restored cluster
took over the archive. Run this command on the cluster that you want to keep. That cluster uploads every
database again and deletes nothing. It can still read its own history and skips the other cluster's files. The
other cluster stops archiving.

If this cluster is archiving normally, the command changes nothing.`,
  async run(_options, { client, output, signal }) {
    const before = (await client.cluster({ signal })).archive;
    const { archive } = await client.takeOverArchive({ force: true }, { signal });
    if (archive === undefined) {
      throw new Error("Cannot take over the archive: this cluster has none; start its nodes with --archive");
    }
    output.stdout(
      before?.problem === undefined
        ? `This cluster is already archiving to ${archive}. Nothing was changed.\n`
        : `This cluster now owns ${archive} and uploads every database again. Run walraft status to see the progress.\n`,
    );
    return EXIT.ok;
  },
});
