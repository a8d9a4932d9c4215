import { CONFIG } from "../../options/shared_options.ts";
import { replaceOption } from "../backup/file_options.ts";
import { command } from "../command.ts";

export interface InstallOptions {
  readonly dir: string;
  readonly dryRun: boolean;
  readonly replace: boolean;
}

export const INSTALL = command({
  name: "install",
  summary: "install and start a node as a systemd service",
  args: [{ name: "<dir>", help: "the node's directory from walraft init, such as node-1" }],
  options: [
    {
      kind: "boolean",
      name: "dry-run",
      default: false,
      help: "check and list the steps, but change nothing",
    },
    replaceOption("replace installed files that differ"),
    CONFIG,
  ],
  examples: ["sudo walraft install node-1", "sudo walraft install node-1 --replace --dry-run"],
  notes:
    `The command needs root and systemd. It checks everything first, creates the user walraft, and installs:
  /usr/local/bin/walraft               this executable; /usr/local/libexec/walraft for the npm package
  /etc/walraft/                        the configuration, certificates, token and archive.env, with mode 0600
  /var/lib/walraft/                    the data directory, unless walraft init was given --data
  /etc/systemd/system/walraft.service  the unit that walraft service prints

It is safe to repeat. It never changes data, and never restarts a running member of a cluster.

Without systemd or root, run the same node with: cd DIR && walraft serve --config walraft.json`,
  async run(options, context) {
    const { runInstall } = await import("./run_install.ts");
    const { THIS_MACHINE } = await import("./machine.ts");
    return await runInstall(options, context, THIS_MACHINE);
  },
});
