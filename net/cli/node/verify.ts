import type { Finding } from "../../../core/node/start/verify_data.ts";
import { command, type CommandContext, EXIT } from "../command.ts";
import { CONFIG } from "../../options/shared_options.ts";

export const VERIFY = command({
  name: "verify",
  summary: "check a stopped node's data directory for corruption",
  args: [],
  options: [
    { kind: "text", name: "data", value: "DIR", default: "data", help: "data directory" },
    { kind: "boolean", name: "json", default: false, help: "print the result as JSON" },
    CONFIG,
  ],
  examples: ["walraft verify --data /var/lib/walraft"],
  notes:
    `The check changes nothing. Exits with code 1 if anything is corrupt. If the node stopped because its Raft log
diverged from the cluster's, the output also explains the divergence.`,
  async run({ data, json }, context) {
    const [{ withDataOf }, { verifyData }] = await Promise.all([
      import("./stopped_node.ts"),
      import("../../../core/node/start/verify_data.ts"),
    ]);
    return printFindings(await withDataOf("verify", data, verifyData), json, context);
  },
});

/** Prints the findings. Returns exit code 1 if anything is corrupt. */
export function printFindings(
  findings: readonly Finding[],
  asJson: boolean,
  { output }: Pick<CommandContext, "output">,
): number {
  const isIntact = findings.every(({ state }) => state !== "damaged");
  if (asJson) {
    output.stdout(`${JSON.stringify({ sound: isIntact, findings })}\n`);
  } else {
    for (const { what, state, text } of findings) output.stdout(`${state.padEnd(8)} ${what}: ${text}\n`);
    output.stdout(isIntact ? "The data directory is intact.\n" : "The data directory is corrupt.\n");
  }
  return isIntact ? EXIT.ok : EXIT.failure;
}
