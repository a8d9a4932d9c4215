import { deepStrictEqual, equal, match } from "node:assert/strict";
import { capturedContext } from "../../../tests/support/captured_context.ts";
import { ADMIN_TOKEN, RelayFleet } from "../../../tests/support/relay_fleet.ts";
import { showFleet } from "./fleet_status.ts";

Deno.test("walraft fleet lists the MySQL users that a cluster lacks, and succeeds", async () => {
  await using fixture = await RelayFleet.start({ a: 1, b: 1 });
  const { fleet } = fixture;
  await (await fixture.mysql("a")).run(
    "CREATE USER report IDENTIFIED BY 'pw'",
    "CREATE USER app IDENTIFIED BY 'pw'",
  );
  await fleet.execute("b", "_walraft", "DELETE FROM tokens WHERE id = 'report@%'");
  const show = async (json: boolean): Promise<string> => {
    const context = { ...capturedContext(), client: fixture.client("a", { token: ADMIN_TOKEN }) };
    equal(await fleet.finish(showFleet({ json, timeoutMs: 5_000 }, context)), 0);
    return context.output.out;
  };
  match(
    await show(false),
    /\d\n\nMissing users:\n +the MySQL user report@% is missing from cluster b\n.*CREATE USER/,
  );
  const { differing_users: differing, missing_users: missing } = JSON.parse(await show(true));
  deepStrictEqual([differing, missing], [[], [{ id: "report@%", missing_from: ["b"] }]]);
});
