import assert from "node:assert/strict";
import { generateKeyPairSync } from "node:crypto";
import { SignJWT } from "jose";
import { TRUSTED_CALLER } from "../../../core/base/caller.ts";
import { ERROR_CODES, NodeError } from "../../../core/base/errors.ts";
import { LIMITS } from "../../../core/base/limits.ts";
import { toRows } from "../../../core/base/settings.ts";
import { CREATION_RATE_LIMIT } from "../../../core/base/tables/first_use.ts";
import type { NodeService } from "../../../core/service/node_service.ts";
import type { EncodedFields } from "../../../core/sql/values.ts";
import { deployment } from "../../../tests/support/module_text.ts";
import { NodeCluster } from "../../../tests/support/node_cluster.ts";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { ADMIN, type Principal } from "../../common/principal.ts";
import { Access } from "./access.ts";
import { callerOf, userOf, withoutDiagnostics } from "./callers.ts";
import { SignedTokens } from "./signed_tokens.ts";

const PROCEDURES = `
  read: (_, caller) => caller ?? "unknown",
  write: (_, caller) => { ask("INSERT INTO t VALUES (1)"); return caller ?? "unknown"; }`;
const OPTIONS = { database: "main", timeoutMs: 10_000, format: "json", rowShape: "arrays" } as const;
/** Every request claims to come from a trusted caller, which the access checks must overrule. */
const READ = { sql: "CALL who.read()", parameters: [], caller: TRUSTED_CALLER };
const WRITE = { ...READ, sql: "CALL who.write()" };

function resultOf({ bytes }: EncodedFields): unknown {
  return JSON.parse(toRows<[string]>(bytes)[0]![0]);
}

/** Calls a procedure in every possible way, and returns the callers that it received. */
async function callers(node: NodeService): Promise<unknown[]> {
  const write = { ...OPTIONS, kind: "execute", statements: [WRITE], caller: TRUSTED_CALLER } as const;
  const seen = [
    resultOf((await node.query({ ...OPTIONS, ...READ, level: "linearizable" })).fields),
    resultOf((await node.write(write)).fields),
    resultOf((await node.write({ ...write, isDry: true })).fields),
  ];
  const { fields } = await node.write({ ...write, kind: "batch", statements: [READ, WRITE] });
  for (const { rows } of JSON.parse(`{${new TextDecoder().decode(fields.bytes)}}`).results) {
    seen.push(JSON.parse(rows[0][0]));
  }
  const transaction = await node.beginTransaction("main", { ...OPTIONS, access: "deferred" });
  seen.push(resultOf(await transaction.run(READ, OPTIONS)));
  // After this write, the transaction replays its query. It would conflict if the replay had another caller.
  await node.write(write);
  seen.push(resultOf(await transaction.run(WRITE, { ...OPTIONS, needsWriter: true })));
  await transaction.commit(OPTIONS.timeoutMs);
  return seen;
}

Deno.test("a procedure receives its caller in queries, writes and transactions, on every node", async () => {
  const cluster = await NodeCluster.start(2);
  await cluster.finish(cluster.add(3, { role: "spare" }));
  await cluster.execute("CREATE TABLE t (a)");
  const statements = [{
    sql: "CALL modules.deploy(?)",
    parameters: [deployment("who", PROCEDURES, ["read"])],
  }];
  await cluster.finish(cluster.write(1, "", { statements }));
  const { clock } = cluster.network;
  const { publicKey, privateKey } = generateKeyPairSync("ed25519");
  const random = new SeededRandom(1);
  const signed = new SignedTokens([publicKey], clock);
  const accessOf = (id: number) => new Access(cluster.node(id), { clock, random, token: "first", signed });
  const admitSigned = async (claims: object) =>
    await signed.verify(
      await new SignJWT({ ...claims }).setProtectedHeader({ alg: "EdDSA" }).sign(privateKey),
    );
  const issue = async (right: "call" | "write") => {
    const request = {
      role: "client",
      grants: [{ database: "main", right }],
      expiresMs: undefined,
      note: "",
    } as const;
    const { token } = await cluster.finish(accessOf(1).tokens.create(request));
    return await cluster.finish(accessOf(1).admit(token));
  };
  const claims = { sub: 'ann "é"', id: "main", teams: ["a"] };
  const { user: _user, ...fromOlderNode } = await admitSigned(claims);
  const cases: readonly (readonly [Principal, expected: unknown])[] = [
    [ADMIN, { internal: true }],
    [await issue("write"), { internal: true }],
    [await issue("call"), { internal: false }],
    [await admitSigned({}), { internal: true }],
    [await admitSigned(claims), { internal: true, user: { id: claims.sub, claims } }],
    [await admitSigned({ ...claims, more: "x".repeat(LIMITS.claimsLengthMax) }), "unknown"],
    [fromOlderNode, "unknown"],
  ];
  for (const id of [1, 2, 3]) {
    for (const [principal, expected] of cases) {
      assert.deepEqual(
        await cluster.finish(callers(accessOf(id).nodeFor(principal))),
        Array.from({ length: 7 }, () => structuredClone(expected)),
      );
    }
    const plain = [{ sql: WRITE.sql, parameters: [] }];
    const { fields } = await cluster.finish(cluster.write(id, "", { statements: plain }));
    assert.deepEqual(resultOf(fields), { internal: true });
  }
  await cluster.close();
});

Deno.test("callerOf() names the tenant of the called database, and follows that database's permissions", () => {
  const user = { subject: "ann", claims: "{}" };
  const grants = [
    { database: "b", right: "read" },
    { database: "a", right: "call", tenant: "A" },
    { database: "b", right: "call", tenant: "B" },
    { database: "c", right: "write" },
  ] as const;
  const principal = { id: undefined, role: "client", grants, user } as const;
  assert.deepEqual(["a", "b", "c"].map((database) => callerOf(principal, database)), [
    { user: { ...user, tenant: "A" }, mayRunInternal: false, seesDiagnostics: false },
    { user: { ...user, tenant: "B" }, mayRunInternal: false, seesDiagnostics: true },
    { user, mayRunInternal: true, seesDiagnostics: true },
  ]);
  const users = ([null, "unknown"] as const).map((user) => callerOf({ ...principal, user }, "a").user);
  assert.deepEqual(users, [undefined, "unknown"]);
});

Deno.test("userOf() needs a subject, and claims within the limit", () => {
  for (const subject of ["", 7, undefined]) assert.equal(userOf(subject, "{}"), null);
  assert.deepEqual(
    [userOf("ann", "{}", 2), userOf("ann", "{}", 1)],
    [{ subject: "ann", claims: "{}" }, "unknown"],
  );
});

Deno.test("withoutDiagnostics() removes source locations, output and everything about the cluster", () => {
  const visible = (error: NodeError) => {
    const { code, message, details } = withoutDiagnostics(error);
    assert.equal(code, error.code);
    return [message, details];
  };
  const text = "failed (a.ts:1) here (cart.ts:12)";
  const hidden = { printed: "output", leader: "10.0.0.1", thrown: { stack: "at cart.ts:12", name: "Own" } };
  assert.deepEqual(visible(new NodeError("procedure_failed", text, { ...hidden, field: "f" })), [
    "failed (a.ts:1) here",
    { field: "f", thrown: { name: "Own" } },
  ]);
  assert.deepEqual(visible(new NodeError("sql_error", text)), [text, {}]);
  for (const code of ["not_leader", "commit_unknown", "internal", "engine_failed"] as const) {
    assert.deepEqual(visible(new NodeError(code, text)), [ERROR_CODES[code].meaning, {}]);
  }
  const limit = { name: CREATION_RATE_LIMIT, value: 1 };
  assert.deepEqual(visible(new NodeError("rate_limited", text, { limit })), [text, { limit }]);
});
