import { command, EXIT } from "../command.ts";
import { CONFIG } from "../../options/shared_options.ts";

export const RECOVER = command({
  name: "recover",
  summary: "rebuild a cluster from one stopped node after quorum is permanently lost",
  args: [],
  options: [
    { kind: "text", name: "data", value: "DIR", help: "data directory of the stopped node (required)" },
    {
      kind: "boolean",
      name: "yes",
      default: false,
      help: "perform the recovery; without it, the command only reports what would be lost",
    },
    CONFIG,
  ],
  examples: ["walraft recover --data /var/lib/walraft", "walraft recover --data /var/lib/walraft --yes"],
  notes:
    `A cluster accepts writes only while a majority of its voters are available. If that majority is permanently
lost, this command turns one node into a new cluster. The node keeps all its data. The cluster gets a new ID,
so it rejects members of the old one. Start the node as before, then add other nodes with --join and empty
data directories.

With the same --archive, the new cluster takes over the archive, unless the old cluster is still writing to it.
Use a different --archive for a rehearsal or a staging copy.

In a fleet, run walraft fleet replace afterward. For a rehearsal, give the node an empty directory as --fleet,
and add --fleet-skip-check.

Exits with code 1 if nothing was recovered.`,
  read: ({ yes }, reader) => ({ data: reader.required("data"), yes }),
  async run({ data, yes }, { output }) {
    const [{ withDataOf }, { explainRecovery, readRemains, recoverData }, { SystemRandom }] = await Promise
      .all([
        import("./stopped_node.ts"),
        import("../../../core/node/start/recover_data.ts"),
        import("../../../core/host/system_random.ts"),
      ]);
    return await withDataOf("recover", data, async (disk) => {
      const remains = await readRemains(disk);
      output.stdout(`${explainRecovery(remains.plan).join("\n")}\n\n`);
      if (!yes) {
        output.stdout("Nothing was changed. To recover, run the same command with --yes\n");
        return EXIT.failure;
      }
      const clusterId = await recoverData(disk, remains, new SystemRandom(), Date.now());
      output.stdout(`Done. Start the node as before; its new cluster ID is ${clusterId}\n`);
      const name = remains.store.placements.membership()?.cluster;
      if (name !== undefined) {
        output.stdout(
          "The cluster belongs to a fleet, and serves no databases yet. Once all its former nodes are stopped, run: " +
            `walraft fleet replace ${name} --nodes-stopped\n`,
        );
      }
      return EXIT.ok;
    });
  },
});
