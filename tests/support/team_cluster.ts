import { NodeError } from "../../core/base/errors.ts";
import { AS_ROWS, toRows } from "../../core/base/settings.ts";
import { Access } from "../../net/server/access/access.ts";
import { GrantRules } from "../../net/server/access/provider/grant_rules.ts";
import { BranchCluster } from "./branch_cluster.ts";
import { deployment } from "./module_text.ts";
import type { NodeTuning } from "./node_cluster.ts";
import { SeededRandom } from "./seeded_random.ts";

export const TIMEOUT_MS = 30_000;
const DESK = `add: () => ask("INSERT INTO ticket VALUES (1)"), team: (_, { user }) => user.tenant`;
export const DROPPED = { code: "database_not_found", message: /was dropped/ };

/** Starts a cluster with the template `main`. The functions that it returns act as a member of the team. */
export async function startTeams(
  { countMax = 100, perMinuteMax = 100, size = 3 } = {},
  tuning: NodeTuning = {},
) {
  const cluster = await BranchCluster.start(size, tuning);
  await cluster.execute("CREATE TABLE ticket (a)");
  const statements = [{ sql: "CALL modules.deploy(?)", parameters: [deployment("desk", DESK, ["team"])] }];
  await cluster.finish(cluster.write(1, "", { statements }));
  const name = { prefix: "team-", suffix: "" };
  const template = { ...name, from: "main", countMax, perMinuteMax };
  const rules = new GrantRules([{ ...name, claim: "team", modules: ["desk"], template }]);
  const node = (via: number, team: string) =>
    new Access(cluster.node(via), {
      clock: cluster.network.clock,
      random: new SeededRandom(1),
      provider: { rules } as never,
    }).nodeFor({
      id: undefined,
      role: "client",
      grants: rules.grantsOf({ team }),
      user: { subject: "ann", claims: "{}" },
      isEndUser: true,
    });
  const target = (team: string) => ({ database: `team-${team}`, timeoutMs: TIMEOUT_MS, ...AS_ROWS });
  const query = (team: string, sql: string) => ({
    ...target(team),
    sql,
    parameters: [],
    level: "stale" as const,
  });
  const add = (via: number, team: string, sql = "CALL desk.add()") =>
    node(via, team).write({ ...target(team), kind: "execute", statements: [{ sql, parameters: [] }] });
  const read = async (via: number, team: string) =>
    toRows((await node(via, team).query(query(team, "CALL desk.team()"))).fields.bytes);
  const watch = async (via: number, team: string, sql = "CALL desk.team()") => {
    const { promise, resolve, reject } = Promise.withResolvers();
    await promise.finally(
      node(via, team).live(
        query(team, sql),
        (update) => update instanceof NodeError ? reject(update) : resolve(update),
      ),
    );
  };
  const tickets = async (team: string) =>
    (await cluster.rows(cluster.leaderId, "SELECT * FROM ticket", target(team))).length;
  const drop = (team: string) => cluster.finish(cluster.node(2).dropDatabase(`team-${team}`, TIMEOUT_MS));
  return { cluster, add, read, watch, tickets, drop };
}
