import { EXIT } from "../command.ts";
import { clientCommand } from "../connection/client_command.ts";
import { URL_ARGUMENT } from "../connection/url_argument.ts";
import { memberTraits } from "../node/member_traits.ts";
import { UsageError } from "../../common/usage_error.ts";

export const MEMBER = clientCommand({
  name: "member",
  summary: "give a member another role, weight or failure domain, or remove it",
  args: [URL_ARGUMENT, { name: "<id>", help: "the member, as `status` shows it" }],
  options: [
    ...memberTraits({ defaultText: "as it is", help: "its new role" }),
    { kind: "boolean", name: "remove", default: false, help: "remove it from the cluster for good" },
  ],
  notes:
    `Voters count in every majority and may lead. A stand_by receives everything and has no vote. A spare receives nothing:
it answers from the leader, and costs the cluster next to nothing. A member that is to vote gets its vote when it has
caught up, and the command waits for that, up to --timeout-ms; after that it gets it by itself. A leader that is to
lose its vote hands over first.`,
  read({ id, role, weight, failureDomain, remove }) {
    if (!/^[1-9][0-9]{0,14}$/.test(id)) {
      throw new UsageError(
        `Cannot change member "${id}": a member is named by its number, as "status" shows it`,
      );
    }
    const change = Object.fromEntries(
      Object.entries({ role, weight, failureDomain }).filter(([, value]) => value !== undefined),
    );
    const isChange = Object.keys(change).length > 0;
    if (remove && isChange) {
      throw new UsageError(
        "Cannot use --remove with --role, --weight or --failure-domain: the member is gone then",
      );
    }
    if (!remove && !isChange) {
      throw new UsageError(
        `Nothing to do for member ${id}: give --role, --weight, --failure-domain or --remove`,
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
