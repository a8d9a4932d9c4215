/** Tests callers, internal procedures, input schemas and error data, both in `local()` and on a cluster. */
import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";
import { type Caller, TRUSTED_CALLER } from "../../../core/base/caller.ts";
import type { NodeError } from "../../../core/base/errors.ts";
import { ClientCluster } from "../../../tests/support/client_cluster.ts";
import { NodeCluster } from "../../../tests/support/node_cluster.ts";
import notes, { type NoteErrors } from "../../../tests/support/notes.ts";
import { bundleModule } from "../../cli/procedures/bundle_module.ts";
import { toErrorBody } from "../../common/error_body.ts";
import { asProcedureError, type Database, type WalraftError, type WithInternal } from "../mod.ts";
import { currentUser, local, procedures, withInput } from "./mod.ts";
import { answering } from "./module_contract.ts";

const bundle = async (name: string): Promise<string> =>
  JSON.stringify({
    name,
    ...await bundleModule(fileURLToPath(new URL(`../../../tests/support/${name}.ts`, import.meta.url))),
  });
const NOTES = await bundle("notes");

const failureOf = <E = WalraftError>(call: Promise<unknown>): Promise<E> =>
  call.then(() => assert.fail("the call succeeded"), (error) => error);

/** Checks the errors that a client without a user receives. Note 1 must belong to Ann. */
async function checkErrors(db: Pick<Database, "module">): Promise<void> {
  const { add, remove, echo, list, older } = db.module<typeof notes>("notes");
  const thrownBy = async (call: Promise<unknown>) => asProcedureError<NoteErrors>(await failureOf(call));
  assert.deepEqual(await thrownBy(add({ text: "a" })), {
    code: "signed_out",
    message: "Sign in first",
    data: undefined,
  });
  const notYours = await thrownBy(remove({ id: 1 }));
  assert.ok(notYours?.code === "not_yours");
  assert.deepEqual([notYours.data.id, notYours.data.owner], [1n, "ann"]);

  const invalid = await thrownBy(add({ text: 1, tags: ["a", 2] } as never));
  assert.ok(invalid?.code === "invalid_input");
  assert.deepEqual(invalid.data.issues.map(({ path }) => path), [["text"], ["tags", 1]]);
  assert.match(invalid.message, /^input\.text: Invalid input.* \(and 1 more\)$/);
  const many = await thrownBy(add({ text: "a", tags: Array(500).fill(0) }));
  assert.equal(many?.code === "invalid_input" && many.data.issues.length, 20);
  assert.deepEqual(await list(), []);

  for (const json of ['{"__proto__":{"a":1}}', '{"int64":"7"}', "null"]) {
    assert.deepEqual((await thrownBy(echo(json)))?.data, JSON.parse(json));
  }
  const deep = await failureOf(echo("[".repeat(200) + "]".repeat(200)));
  assert.match(deep.message, /Echo; the error's data is nested more than 32 levels/);
  assert.equal(asProcedureError(deep), undefined);
  assert.match(
    (await failureOf(echo(`"${"a".repeat(300_000)}"`))).message,
    /has 300002 characters, but the limit/,
  );
  assert.equal(await thrownBy(remove({ id: 2 })), undefined, "an ordinary error has no data");
  assert.equal(await older(null), true, "a procedure receives no third argument");
}

Deno.test("local() calls as a given user, who cannot call internal procedures", async () => {
  const db = local({ notes });
  const ann = db.as("ann", { role: "editor" }).module<typeof notes>("notes");
  assert.deepEqual(await ann.whoami(), { id: "ann", claims: { role: "editor", sub: "ann" } });
  assert.deepEqual(await ann.add({ text: "a" }), { tagCount: 0 });
  assert.deepEqual(await db.as("bob").module<typeof notes>("notes").list({ limit: 1 }), []);
  await checkErrors(db.as(undefined));
  assert.deepEqual(await ann.list(), [{ text: "a" }]);

  for (const name of ["purge", "count"]) {
    assert.equal((await failureOf(db.as("ann").module("notes")[name]!())).code, "forbidden");
  }
  assert.equal(await db.module<WithInternal<typeof notes>>("notes").count(), 1);
  await db.advance("1m");
  assert.deepEqual(await ann.list(), [{ text: "purged by undefined" }]);
  db.close();
});

Deno.test("a cluster passes the user, protects internal procedures and forwards error data", async () => {
  const cluster = await NodeCluster.start(2);
  const { db } = new ClientCluster(cluster);
  await cluster.finish(db.execute("CALL modules.deploy(?)", [NOTES]));
  const ann: Caller = {
    user: { subject: "ann", claims: "{}" },
    mayRunInternal: false,
    seesDiagnostics: true,
  };
  const call = (sql: string, caller = ann) =>
    cluster.finish(cluster.write(2, `CALL notes.${sql}`, { caller }));
  await call(`add('{"text":"a"}')`);
  await cluster.finish(checkErrors(db));
  const inTransaction = await failureOf(
    cluster.finish(db.transaction((tx) => tx.module<typeof notes>("notes").remove({ id: 1 }))),
  );
  assert.deepEqual(asProcedureError(inTransaction)?.data, { id: 1n, owner: "ann" });

  const forwarded = await failureOf<NodeError>(call(`remove('{"id":1}', 'plain')`, TRUSTED_CALLER));
  assert.equal(forwarded.details.thrown?.data_json, '{"id":1,"owner":"ann"}');
  const source = await Deno.readTextFile(new URL("../../../tests/support/notes.ts", import.meta.url));
  const line = source.split("\n").findIndex((each) => each.includes('new NoteError("not_yours"')) + 1;
  assert.match(forwarded.message, new RegExp(`not yours \\(notes\\.ts:${line}\\)$`), "the line of the throw");
  const check = await failureOf<NodeError>(call(`add('{"text":""}')`));
  assert.match(check.message, /\(notes\.ts:\d+\)$/);
  assert.equal(toErrorBody(check).error.constraint?.name, "text <> ''");

  assert.equal((await failureOf(call("purge()"))).code, "forbidden");
  assert.equal((await failureOf(cluster.rows(2, "CALL notes.count()", { caller: ann }))).code, "forbidden");
  assert.match(
    (await failureOf(call("whoami()", { ...ann, user: "unknown" }))).message,
    /Cannot identify the caller/,
  );
  await call("purge()", { ...ann, mayRunInternal: true });
  assert.deepEqual(await cluster.rows(2, "SELECT text FROM note"), [["purged by ann"]]);
  await cluster.advance(61_000, 100);
  assert.deepEqual(await cluster.rows(2, "SELECT text FROM note"), [["purged by undefined"]]);
  await cluster.close();
});

Deno.test("a bundle needs contract 2 only if it uses a feature of that contract", async () => {
  const directory = await Deno.makeTempDir({ prefix: "walraft-callers-" });
  const contractOf = async (own: string): Promise<number> => {
    await Deno.writeTextFile(
      `${directory}/m.ts`,
      `import { currentUser, internal, procedures, ProcedureError } from "walraft/procedures";
      const userId = (db) => currentUser(db)?.id;
      export default procedures(${own});`,
    );
    const { code } = await bundleModule(`${directory}/m.ts`);
    const scope = { walraft: (_name: string, _input: string) => "" };
    new Function("globalThis", "walraftAsk", code)(scope, () => "{}");
    return JSON.parse(scope.walraft("", "").slice(1)).contract;
  };
  try {
    assert.equal(await contractOf("{ a: (db, input, isAdmin) => isAdmin }"), 1);
    assert.equal(await contractOf("{ a: (...given) => userId(given[0]) }"), 2);
    assert.equal(await contractOf("internal({ a: () => 1 })"), 2);
    assert.equal(await contractOf('{ a() { throw new ProcedureError("a", "b"); } }'), 2);
  } finally {
    await Deno.remove(directory, { recursive: true });
  }
});

Deno.test("a module fails closed if the node does not identify the caller", () => {
  const call = answering(notes, () => assert.fail("a statement ran"));
  assert.equal(call("whoami", "null", '{"user":{"id":"ann"}}'), '={"id":"ann"}');
  assert.match(call("add", '{"text":"a"}'), /^!.*Cannot identify the caller/);
  for (const name of ["whoami", "list", "purge", "count"]) {
    assert.match(call(name, "null"), /^!.*Cannot identify the caller/, name);
  }
  assert.equal(call("older", "null"), "=true");
  assert.equal(call("whoami", "null", '{"internal":false}'), "=null");
});

Deno.test("a procedure receives exactly two arguments, with or without a schema", () => {
  const count = (...given: unknown[]) => given.length;
  const schema = { "~standard": { validate: (value: unknown) => ({ value }) } };
  const call = answering(procedures({ count, checked: withInput(schema, count) }), () => "{}");
  for (const name of ["count", "checked"]) assert.equal(call(name, "1", '{"user":{"id":"ann"}}'), "=2");
});

Deno.test("currentUser() follows the running call through a copy of db, and rejects other values", () => {
  let copy: Parameters<typeof currentUser>[0] | undefined;
  const call = answering(procedures({ me: (db) => currentUser(copy ??= { ...db })?.id }), () => "{}");
  for (const id of ["ann", "bob"]) assert.equal(call("me", "null", `{"user":{"id":"${id}"}}`), `="${id}"`);
  for (const other of [undefined, {}]) {
    assert.throws(() => currentUser(other as never), /needs the db argument/);
  }
});

Deno.test("withInput() rejects a value that is not a schema, and a schema that is async", async () => {
  assert.throws(() => withInput({} as never, () => 1), /withInput needs a Standard Schema/);
  const validate = () => Promise.reject(new Error("late"));
  const db = local({ m: procedures({ a: withInput({ "~standard": { validate } }, () => 1) }) });
  await assert.rejects(db.module("m").a!(), /schema returned a promise/);
  db.close();
});
