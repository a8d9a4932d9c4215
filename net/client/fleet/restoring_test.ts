/** Tests what clients see while a cluster of their fleet is being restored or is joining. */
import { deepStrictEqual, rejects, strictEqual } from "node:assert/strict";
import { ClientFleet } from "../../../tests/support/client_fleet.ts";
import { openAccess } from "../../../tests/support/open_access.ts";

const ADMIN = { token: "admin", timeoutMs: 1_000 };

Deno.test("a replacement fails listings and unknown tokens with fleet_unavailable, and workers wait", async () => {
  await using fixture = await ClientFleet.start({ a: 1, b: 1 });
  const { fleet } = fixture;
  fixture.accessOf = (node) => openAccess(node, fleet.clock, "admin");
  const admin = fixture.client("a", ADMIN);
  await fleet.execute("a", "t-1", "CREATE TABLE t (a)");
  const { token } = await fleet.finish(admin.createToken({ grants: [{ database: "t-*", right: "write" }] }));
  const [done, end] = [[] as unknown[], new AbortController()];
  const worker = fixture.client("a", { token }).jobs("mail", { databases: "t-*", signal: end.signal })
    .each(({ data }) => void done.push(data));
  await fleet.cluster("b").close();
  fixture.unreachable.add("b");
  await fleet.add("new", 1);
  await fleet.finish(
    fleet.steps("new")("replace", { cluster: "b", urls: fleet.urlsOf("new"), restores: true }),
  );
  await fleet.finish(fleet.steps("a")("refresh", {}));

  const restoring = { code: "fleet_unavailable", message: /being restored/ };
  for (const level of ["linearizable", "stale"] as const) {
    await rejects(fleet.finish(admin.databases({ level })), restoring);
  }
  const withToken = (cluster: string) => fleet.finish(fixture.client(cluster, { ...ADMIN, token }).fleet());
  await rejects(withToken("new"), restoring);
  await rejects(fleet.move("t-1", "a", "new", { to: "b" }), {
    code: "fleet_refused",
    message: /being restored/,
  });
  await fleet.finish(fixture.client("new", ADMIN).pinned().databases());

  await fleet.finish(fleet.steps("new")("restoring", { isRestoring: false }));
  strictEqual((await fleet.finish(admin.databasesMatching("t-*"))).length, 1);
  // A replacement that runs release 0.7 responds in this way from the start.
  await rejects(withToken("new"), { code: "unauthorized" });
  await fleet.advance(40_000, 250);
  await fleet.finish(admin.database("t-1").jobs.add("mail", 1));
  await Promise.race([worker, fleet.until(() => done.length > 0)]);
  deepStrictEqual(done, [1]);
  end.abort();
  await fleet.finish(worker);

  await fleet.add("c", 1);
  await fleet.finish(fleet.steps("c")("join", { cluster: "c", urls: fleet.urlsOf("c") }));
  await rejects(withToken("c"), { code: "fleet_unavailable", message: /joining/ });
});

Deno.test("the only cluster of a fleet cannot be listed while it is being restored", async () => {
  await using fixture = await ClientFleet.start({ a: 1 });
  const { fleet } = fixture;
  await fleet.finish(fleet.steps("a")("restoring", { isRestoring: true }));
  await rejects(fleet.finish(fixture.client("a").databases({ timeoutMs: 500 })), /being restored/);
});
