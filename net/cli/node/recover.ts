import { command, EXIT } from "../command.ts";
import { CONFIG } from "../options/shared_options.ts";

export const RECOVER = command({
  name: "recover",
  summary: "make a new cluster of one stopped node, when too many others are lost for good",
  args: [],
  options: [
    { kind: "text", name: "data", value: "DIR", help: "folder of the stopped node (required)" },
    {
      kind: "boolean",
      name: "yes",
      default: false,
      help: "do it; without this the command says what would be lost, and changes nothing",
    },
    CONFIG,
  ],
  notes:
    `A cluster goes on by itself as long as a majority of its voters can answer. Below that nothing is written, and this
command is the way out: the node keeps all that its folder holds, and the cluster it belongs to then has a new id, so
that members of the old one are refused. Start the node as before, the others with an empty folder and --join. With
the same --archive, the new cluster takes over the archive, unless the old cluster is still writing to it. Give a
rehearsal or a staging copy another --archive. Exit code 1 when nothing was recovered.`,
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
        output.stdout("Nothing was changed. To do it, run the same command with --yes\n");
        return EXIT.failure;
      }
      const clusterId = await recoverData(disk, remains, new SystemRandom());
      output.stdout(`Done. Start the node as before: it is cluster ${clusterId}\n`);
      return EXIT.ok;
    });
  },
});
