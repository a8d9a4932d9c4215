import { clientCommand } from "../connection/client_command.ts";
import { JSON_OPTION } from "../terminal/json_output.ts";

/** The maximum number of databases listed. More would push the member table out of the terminal's scrollback. */
export const SHOWN_MAX = 1_000;

export const STATUS = clientCommand({
  name: "status",
  summary: "show the cluster's nodes, databases and problems",
  args: [],
  options: [{
    kind: "text",
    name: "prefix",
    value: "TEXT",
    help: "list only databases whose names start with this prefix",
  }, {
    kind: "boolean",
    name: "check",
    default: false,
    help: "exit with code 1 if the cluster has any problem",
  }, {
    kind: "boolean",
    name: "disk",
    default: false,
    help: "also show disk usage and the largest databases, and report a nearly full disk as a problem",
  }, JSON_OPTION],
  examples: [
    "walraft status",
    "walraft status --check",
    "walraft status --url https://db1.example:4001 --token-file token --json",
  ],
  notes:
    `Lists at most ${SHOWN_MAX} databases. Exits with code 1 if no node responds or there is no leader. Other problems
are printed as "trouble:" lines, or in the "trouble" array with --json. They affect the exit code only
with --check, which also fails if the databases cannot be listed. Warnings, such as a certificate that
expires soon, go to standard error and never affect the exit code.`,
  endsWithReader: true,
  run: async (options, context) => await (await import("./run_status.ts")).runStatus(options, context),
});
