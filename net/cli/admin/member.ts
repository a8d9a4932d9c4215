import type { ClusterInfo } from "../../client/mod.ts";
import { EXIT } from "../command.ts";
import { clientCommand } from "../connection/client_command.ts";
import { memberTraits } from "../../options/node/member_traits.ts";
import { UsageError } from "../../common/usage_error.ts";

export const MEMBER = clientCommand({
  name: "member",
  summary: "change a node's role, weight or failure domain, or remove it",
  args: [{ name: "<id>", help: "node name or ID, as shown by walraft status" }],
  options: [
    ...memberTraits({ defaultText: "unchanged", help: "new role" }),
    { kind: "boolean", name: "remove", default: false, help: "permanently remove the node from the cluster" },
  ],
  examples: ["walraft member 4 --role standby", "walraft member node-4 --remove"],
  notes:
    `A voter counts toward the quorum and can become leader. A standby receives all data but does not vote. A spare
receives no data and forwards requests to the leader, so it adds almost no load.

A node is promoted to voter once it has caught up. The command waits for that until --timeout expires; after
that, the promotion completes in the background. A leader transfers leadership before it is demoted.`,
  read({ id, role, weight, failureDomain, remove }) {
    const isId = /^[1-9][0-9]{0,14}$/.test(id);
    if (!isId && /^\d*$/.test(id)) {
      throw new UsageError(
        `Cannot change member "${id}": specify the node name or ID that walraft status shows`,
      );
    }
    const change = Object.fromEntries(
      Object.entries({ role, weight, failureDomain }).filter(([, value]) => value !== undefined),
    );
    const isChange = Object.keys(change).length > 0;
    if (remove && isChange) {
      throw new UsageError(
        "Cannot use --remove with --role, --weight or --failure-domain",
      );
    }
    if (!remove && !isChange) {
      throw new UsageError(
        `Nothing to do for member ${id}: specify --role, --weight, --failure-domain or --remove`,
      );
    }
    return { node: isId ? Number(id) : id, change: remove ? undefined : change };
  },
  async run({ node, change }, { client, output, signal }) {
    const memberId = typeof node === "number" ? node : idOfName(await client.cluster({ signal }), node);
    const label = typeof node === "number" ? `member ${node}` : `member ${memberId} (${node})`;
    if (change === undefined) {
      await client.removeMember(memberId, { signal });
      output.stdout(`removed ${label}\n`);
      return EXIT.ok;
    }
    await client.changeMember(memberId, change, { signal });
    const done = Object.entries(change).map(([name, value]) =>
      `${name === "failureDomain" ? "failure domain" : name} ${value}`
    );
    output.stdout(`${label}: ${done.join(", ")}\n`);
    return EXIT.ok;
  },
});

/** Returns the ID of the node with this name. Throws unless exactly one node has the name. */
function idOfName({ members }: ClusterInfo, name: string): number {
  const matches = members.filter((member) => member.name === name);
  if (matches.length === 1) return matches[0]!.id;
  const unknown = members.some((member) => member.name !== undefined)
    ? "no node has that name"
    : "no node has a name";
  const problem = matches.length === 0 ? unknown : `${matches.length} nodes have that name`;
  const choices = (matches.length === 0 ? members : matches)
    .map((member) =>
      `${member.id} (${member.name === undefined ? "" : `${member.name}, `}${member.httpAddress})`
    );
  throw new Error(
    `Cannot change member "${name}": ${problem}; specify one of these IDs: ${choices.join(", ")}`,
  );
}
