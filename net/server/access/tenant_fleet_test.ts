/** Tests end users in a fleet, through the client. */
import { deepStrictEqual, rejects, strictEqual } from "node:assert/strict";
import { ClientFleet } from "../../../tests/support/client_fleet.ts";
import { AUDIENCE, ISSUER, keySetText, SigningKey } from "../../../tests/support/identity_provider.ts";
import { deployment } from "../../../tests/support/module_text.ts";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { DROPPED } from "../../../tests/support/team_cluster.ts";
import { Access } from "./access.ts";
import { ProviderKeys } from "./provider/provider_keys.ts";
import { ProviderTokens } from "./provider/provider_tokens.ts";

const DESK = `add: () => ask("INSERT INTO ticket VALUES (1)"), team: (_, { user }) => user.tenant`;

Deno.test("a tenant is created once in its template's cluster, follows moves, and is never revived", async () => {
  await using fixture = await ClientFleet.start({ a: 1, b: 1 });
  const { fleet } = fixture;
  const { clock } = fleet;
  const key = new SigningKey(clock, "first", "ES256");
  const name = { prefix: "team-", suffix: "" };
  const template = { ...name, from: "main", countMax: 100, perMinuteMax: 100 };
  const rules = [{ ...name, claim: "team", modules: ["desk"], template }];
  const keys = new ProviderKeys(() => Promise.resolve(keySetText(key)), clock, { event: () => {} });
  const provider = new ProviderTokens(
    { issuer: ISSUER, audiences: [AUDIENCE], audienceClaim: "aud", rules },
    keys,
    clock,
  );
  fixture.accessOf = (node) =>
    new Access(node, { clock, random: new SeededRandom(1), token: "admin", provider });
  const admin = (cluster: string) => fixture.client(cluster, { token: "admin" });
  const desk = (cluster: string, team: string) =>
    fixture.client(cluster, { token: () => key.sign({ team }) }).database(`team-${team}`).module("desk");
  await fleet.execute("a", "main", "CREATE TABLE ticket (a)");
  await fleet.finish(
    admin("a").database("main").execute("CALL modules.deploy(?)", [deployment("desk", DESK, ["team"])]),
  );

  await fleet.finish(Promise.all(["a", "b", "b"].map((cluster) => desk(cluster, "red").add!())));
  await fleet.move("team-red", "a", "b");
  await fleet.finish(desk("a", "red").add!());
  deepStrictEqual(await fleet.rows("b", "team-red", "SELECT count(*) FROM ticket"), [[4]]);

  const { promise, resolve, reject } = Promise.withResolvers();
  const stop = desk("b", "green").team!.watch(null, resolve, { onError: reject });
  deepStrictEqual(await fleet.finish(promise).finally(stop), "green");

  // A transaction that is rolled back keeps its claim, as a crash or release 0.7 would.
  const access = { access: "write", timeoutMs: 10_000 } as const;
  await fleet.finish(
    fleet.service("b").beginTransaction("team-blue", access).then((each) => each.rollback()),
  );
  strictEqual((await fleet.finish(admin("b").locate("team-blue"))).state, "here");
  await fleet.finish(desk("b", "blue").add!());
  deepStrictEqual(await fleet.rows("a", "team-blue", "SELECT count(*) FROM ticket"), [[1]]);

  template.countMax = 1;
  await rejects(fleet.finish(desk("a", "late").add!()), { code: "bad_request" });
  strictEqual((await fleet.finish(admin("b").locate("team-late"))).state, "unowned");

  await fleet.finish(admin("b").dropDatabase("team-red"));
  for (const cluster of ["a", "b"]) {
    await rejects(fleet.finish(desk(cluster, "red").add!()), { code: "database_not_found" });
  }
  await fleet.finish(fleet.steps("b")("leave", { cluster: "b" }));
  await fleet.refresh();
  await rejects(fleet.finish(desk("a", "red").add!()), DROPPED);
});
