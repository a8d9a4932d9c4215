/** Tests how `Access` authenticates each kind of token, without a cluster. */
import { deepStrictEqual, rejects, strictEqual, throws } from "node:assert/strict";
import { LIMITS } from "../../../core/base/limits.ts";
import { ManualClock } from "../../../tests/support/manual_clock.ts";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { SettingsNode } from "../../../tests/support/settings_node.ts";
import { ADMIN, type Principal } from "../../common/principal.ts";
import { Access, type AccessDeps } from "./access.ts";
import { GrantRules } from "./provider/grant_rules.ts";
import { digestOf } from "./tokens.ts";

const UNAUTHORIZED = { code: "unauthorized" };
const REQUEST = {
  role: "client",
  grants: [{ database: "main", right: "read" }],
  expiresMs: 2_000,
  note: "",
} as const;
const PROGRAM: Principal = { id: undefined, role: "client", grants: REQUEST.grants };
const USER: Principal = {
  ...PROGRAM,
  grants: [{ database: "main", right: "call", modules: ["cart"] }],
  user: { subject: "ann", claims: "{}" },
  isEndUser: true,
};
const signed = { verify: () => PROGRAM } as never;
const provider = {
  rules: new GrantRules([
    { prefix: "main", claim: undefined, suffix: "", modules: ["cart"] },
    { prefix: "team-", claim: "org", suffix: "", modules: ["cart"] },
  ]),
  isIssuerOf: (token: string) => token.endsWith("provider"),
  verify: () => USER,
} as never;
const query = (sql: string) =>
  ({
    database: "main",
    sql,
    parameters: [],
    level: "stale",
    timeoutMs: 9,
    format: "json",
    rowShape: "arrays",
  }) as const;

function open(deps: Partial<AccessDeps> = {}) {
  const [node, clock, events] = [new SettingsNode(), new ManualClock(1_000), [] as unknown[][]];
  const event = (...given: unknown[]) => void events.push(given);
  const access = new Access(node, {
    clock,
    random: new SeededRandom(1),
    events: { event },
    token: "first",
    ...deps,
  });
  const admit = async (token: string | undefined) => await access.admit(token);
  return { node, clock, events, access, admit, [Symbol.dispose]: () => node.close() };
}

Deno.test("Access lets an issued token retry while the cluster awaits a restore", async () => {
  using lost = open();
  const { token } = await lost.access.tokens.create(REQUEST);
  using fresh = open({ random: new SeededRandom(2) });
  await rejects(fresh.admit(token), UNAUTHORIZED);
  fresh.node.mayAwaitRestore = () => true;
  await rejects(fresh.admit(token), { code: "archive_failed", retry: "safe" });
  await rejects(fresh.admit("wrong"), UNAUTHORIZED);
  await fresh.access.tokens.create(REQUEST);
  await rejects(fresh.admit(token), UNAUTHORIZED);
});

Deno.test("Access admits every client as the admin only if it has no admin token", async () => {
  for (const token of [undefined, ""]) {
    using fixture = open({ token });
    const { access } = fixture;
    deepStrictEqual(
      [access.isOpen, access.admit(undefined), access.admit("any"), await access.passwordOf("admin")],
      [true, ADMIN, ADMIN, undefined],
    );
  }
  using fixture = open();
  const { access, node } = fixture;
  deepStrictEqual([access.isOpen, access.admit("first"), access.admit("first")], [false, ADMIN, ADMIN]);
  throws(() => access.admit(undefined), { ...UNAUTHORIZED, message: /without a token/ });
  for (const token of ["", "First", "eyJ"]) throws(() => access.admit(token), UNAUTHORIZED);
  deepStrictEqual(await access.passwordOf("admin"), { digests: [digestOf("first")], principal: ADMIN });
  strictEqual(access.nodeFor(ADMIN), node);
  strictEqual(access.confirm(ADMIN), undefined);
});

Deno.test("Access admits an issued token only with its secret, and until it is revoked", async () => {
  using fixture = open();
  const { access, admit } = fixture;
  const { id, token } = await access.tokens.create({ ...REQUEST, role: "admin" });
  const principal = {
    id,
    role: "admin",
    grants: REQUEST.grants,
    expiresMs: 2_000,
    createdMs: 1_000,
  } as const;
  for (let i = 0; i < 2; i++) {
    await rejects(admit(`${token.slice(0, -43)}${"x".repeat(43)}`), UNAUTHORIZED);
    deepStrictEqual(await admit(token), principal);
  }
  deepStrictEqual(await access.passwordOf(id), { digests: [Uint8Array.from(digestOf(token))], principal });
  const granted = access.nodeFor(principal);
  await granted.query(query("SELECT 1"));
  await access.tokens.revoke(id);
  // The first check reads the settings, and the second one uses the cache.
  for (let i = 0; i < 2; i++) await rejects(async () => await granted.query(query("SELECT 1")), UNAUTHORIZED);
  await rejects(admit(token), UNAUTHORIZED);
  strictEqual(await access.passwordOf(id), undefined);
  await access.tokens.keepAccount({ ...REQUEST, id: "ann@%", digest: digestOf("password") });
  strictEqual(await access.passwordOf("ann@%"), undefined);
});

Deno.test("Access confirms a signed token until its expiry time", () => {
  using fixture = open();
  for (const expiresMs of [undefined, 1_001]) {
    strictEqual(fixture.access.confirm({ ...PROGRAM, expiresMs }), undefined);
  }
  throws(() => fixture.access.confirm({ ...PROGRAM, expiresMs: 1_000 }), UNAUTHORIZED);
});

Deno.test("Access never verifies a provider's token as a libSQL token, or admits it to other protocols", async () => {
  for (
    const [deps, expected] of [
      [{ signed, provider }, [USER, PROGRAM]],
      [{ provider }, [USER, USER]],
      [{
        signed,
      }, [PROGRAM, PROGRAM]],
    ] as const
  ) {
    using fixture = open(deps);
    deepStrictEqual([await fixture.admit("ey-provider"), await fixture.admit("ey-other")], expected);
    await rejects(fixture.admit("provider"), UNAUTHORIZED);
  }
  using fixture = open({ signed, provider });
  await rejects(fixture.access.admitProgram("ey-provider"), { code: "forbidden" });
  strictEqual(await fixture.access.admitProgram("ey-other"), PROGRAM);
});

Deno.test("Access limits the concurrent calls of end users, but not of programs", async () => {
  using fixture = open({ provider });
  for (const [principal, rejected] of [[USER, 1], [{ ...USER, isEndUser: undefined }, 0]] as const) {
    const calls = Array.from(
      { length: LIMITS.userCallsMax + 1 },
      () => fixture.access.nodeFor(principal).query(query("CALL cart.list()")),
    );
    calls.push(
      fixture.access.nodeFor({ ...principal, user: { subject: "bob", claims: "{}" } }).query(
        query("CALL cart.list()"),
      ),
    );
    strictEqual(
      (await Promise.allSettled(calls)).filter(({ status }) => status === "rejected").length,
      rejected,
    );
  }
});

Deno.test("Access logs why it forbids an end user's call, and warns about a copy that a claim can select", async () => {
  using fixture = open({ provider });
  const { access, events } = fixture;
  const reason = "the --jwks-grant for this database does not list the module bank";
  await rejects(async () => await access.nodeFor(USER).query(query("CALL bank.pay()")), {
    message: new RegExp(`${reason}$`),
  });
  deepStrictEqual(events.splice(0), [["call_forbidden", {
    user: "ann",
    module: "bank",
    database: "main",
    reason,
  }]]);
  deepStrictEqual(["main", "other", "team-copy"].map((name) => access.claimFor(name)), [
    undefined,
    undefined,
    "org",
  ]);
});
