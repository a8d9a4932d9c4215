import { EXIT } from "../command.ts";
import { clientCommand } from "../connection/client_command.ts";
import { URL_ARGUMENT } from "../connection/url_argument.ts";
import { memberTraits } from "../node/member_traits.ts";
import { UsageError } from "../../common/usage_error.ts";

export const MEMBER = clientCommand({
  name: "member",
  summary: "change a node's role, weight or failure domain, or remove it",
  args: [URL_ARGUMENT, { name: "<id>", help: "node ID, as shown by walraft status" }],
  options: [
    ...memberTraits({ defaultText: "unchanged", help: "new role" }),
    { kind: "boolean", name: "remove", default: false, help: "permanently remove the node from the cluster" },
  ],
  examples: ["walraft member 4 --role standby", "walraft member 4 --remove"],
  notes:
    `A voter counts toward the quorum and can become leader. A standby receives all data but does not vote. A spare
receives no data and forwards requests to the leader, so it adds almost no load.

A node is promoted to voter once it has caught up. The command waits for that until --timeout expires; after
that, the promotion completes in the background. A leader transfers leadership before it is demoted.`,
  read({ id, role, weight, failureDomain, remove }) {
    if (!/^[1-9][0-9]{0,14}$/.test(id)) {
      throw new UsageError(
        `Cannot change member "${id}": specify the numeric node ID that walraft status shows`,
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
    return { memberId: Number(id), change: remove ? undefined : change };
  },
  async run({ memberId, change }, { client, output, signal }) {
    if (change === undefined) {
      await client.removeMember(memberId, { signal });
      output.stdout(`removed member ${memberId}\n`);
      return EXIT.ok;
    }
    await client.changeMember(memberId, change, { signal });
    const done = Object.entries(change).map(([name, value]) =>
      `${name === "failureDomain" ? "failure domain" : name} ${value}`
    );
    output.stdout(`member ${memberId}: ${done.join(", ")}\n`);
    return EXIT.ok;
  },
});
