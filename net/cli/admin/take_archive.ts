import { EXIT } from "../command.ts";
import { clientCommand } from "../connection/client_command.ts";
import { URL_ARGUMENT } from "../connection/url_argument.ts";

export const TAKE_ARCHIVE = clientCommand({
  name: "take-archive",
  summary: "resume archiving after another cluster wrote to the archive",
  args: [URL_ARGUMENT],
  options: [],
  examples: ["walraft take-archive --url http://127.0.0.1:4001"],
  notes:
    `A cluster stops archiving when its archive contains changes from a copied data directory, or was taken over by
a cluster that was recovered or restored from it. Run this command on the cluster that you want to keep. It
uploads every database again in full and deletes nothing. The cluster can still read its own history and skips
the other cluster's files. The other cluster stops archiving.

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
