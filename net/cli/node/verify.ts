import type { Finding } from "../../../core/node/start/verify_data.ts";
import { command, type CommandContext, EXIT } from "../command.ts";
import { CONFIG } from "../options/shared_options.ts";

export const VERIFY = command({
  name: "verify",
  summary: "check the data folder of a stopped node, without changing it",
  args: [],
  options: [
    { kind: "text", name: "data", value: "DIR", default: "data", help: "the folder" },
    { kind: "boolean", name: "json", default: false, help: "print JSON" },
    CONFIG,
  ],
  notes: "Exit code 1 when anything is damaged. Where a fork has stopped the node, the report is explained.",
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
    output.stdout(isIntact ? "The data folder is sound.\n" : "The data folder is damaged.\n");
  }
  return isIntact ? EXIT.ok : EXIT.failure;
}
