/** Tests every method of `grantedNode` against every kind of caller. */
import { deepStrictEqual, rejects, strictEqual } from "node:assert/strict";
import { setImmediate } from "node:timers/promises";
import { NodeError } from "../../../core/base/errors.ts";
import { LIMITS } from "../../../core/base/limits.ts";
import { inRange } from "../../../core/base/names/name_range.ts";
import type { LiveListener } from "../../../core/service/live.ts";
import type { NodeService } from "../../../core/service/node_service.ts";
import { RecordingSql } from "../../../tests/support/recording_sql.ts";
import { type SpyMethods, spyNode } from "../../../tests/support/spy_node.ts";
import type { Principal, UserGrant } from "../../common/principal.ts";
import { storedKey } from "./end_users.ts";
import { grantedNode } from "./granted_node.ts";

const client = (...grants: UserGrant[]): Principal => ({ id: "id", role: "client", grants, createdMs: 50 });
const on = (right: UserGrant["right"], database = "shop"): UserGrant => ({ database, right });
const ANN = { subject: "ann", claims: "{}" };
const CALLERS = {
  admin: { ...client(), role: "admin" },
  monitor: { ...client(), role: "monitor" },
  schema: client(on("schema")),
  write: client(on("write")),
  read: client(on("read")),
  call: client(on("call")),
  user: { ...client(on("call")), id: undefined, isEndUser: true, user: ANN },
  other: client(on("schema", "blog")),
} as const satisfies Record<string, Principal>;

const ADMINS = "admin";
const OWNERS = "admin schema";
const WRITERS = `${OWNERS} write`;
const READERS = `${WRITERS} read`;
const WATCHERS = "admin monitor schema write read";
const PROGRAMS = `${WATCHERS} call other`;
const ALL = Object.keys(CALLERS).join(" ");

const OPTIONS = { timeoutMs: 9, format: "json", rowShape: "arrays" } as const;
const CALL = "CALL cart.add(?)";
const REVOKED = new NodeError("unauthorized", "revoked");
const NAMES = ["blog", "shop", "shop-2"];
const statement = (sql: string) => ({ sql, parameters: [] });
const query = (
  sql: string,
  more = {},
) => ({ ...OPTIONS, ...statement(sql), database: "shop", level: "stale", ...more } as const);
const write = (sql: string, more = {}) =>
  ({ ...OPTIONS, database: "shop", kind: "execute", statements: [statement(sql)], ...more }) as const;
const begin = (node: NodeService, access: "read" | "write" = "write") =>
  node.beginTransaction("shop", { access, timeoutMs: 9 });

function open(principal: Principal, methods: SpyMethods = {}) {
  const sql = new RecordingSql();
  const spy = spyNode({
    changeIndex: () => 7,
    schemaIndex: () => 6,
    listDatabases: (_level, range = {}) => Promise.resolve(inRange(NAMES.map((name) => ({ name })), range)),
    listMoved: ({ limit } = {}) => Promise.resolve(NAMES.slice(0, limit)),
    describeMoved: ({ limit } = {}) => Promise.resolve(NAMES.slice(0, limit).map((name) => ({ name }))),
    describeMounts: () => Promise.resolve([]),
    cluster: () =>
      Promise.resolve({
        id: 1,
        refusedStatements: NAMES.map((database) => ({ database })),
        archive: "a",
        problems: "p",
      }),
    traffic: () => Promise.resolve({ stepMs: 1, members: ["m"], databases: NAMES.map((name) => ({ name })) }),
    clusterStatistics: () => Promise.resolve({ statements: [], databases: [], slow: [], failed: [] }),
    fleetView: () => Promise.resolve({ cluster: "east", problem: "p" }),
    openPageWriter: () => Promise.resolve({ commit: (...given: unknown[]) => Promise.resolve(given) }),
    beginTransaction: (database, options) => sql.beginTransaction(database, options),
    ...methods,
  });
  const token = { check: (): void | Promise<void> => {} };
  const node = grantedNode(spy.node, principal, () => token.check());
  /** Calls a method with arguments that need not be complete. */
  const call = (name: keyof NodeService, ...given: unknown[]) =>
    (node[name] as (...given: unknown[]) => unknown)(...given);
  return { node, call, calls: spy.calls, sql, token };
}

/** Returns the callers that may do something. All others must receive `forbidden`. */
async function allowed(action: (fixture: ReturnType<typeof open>) => unknown): Promise<string> {
  const names = [];
  for (const [name, principal] of Object.entries(CALLERS)) {
    try {
      await action(open(principal));
      names.push(name);
    } catch (error) {
      if ((error as NodeError).code !== "forbidden") throw error;
    }
  }
  return names.join(" ");
}

const METHODS: readonly (readonly [callers: string, names: (keyof NodeService)[], given: unknown[]])[] = [
  [ALL, ["fleetView"], []],
  [PROGRAMS, ["describeMoved"], []],
  [PROGRAMS, ["describeMounts"], [[]]],
  [PROGRAMS, ["cluster", "traffic", "listDatabases", "listMoved", "clusterStatistics", "readSpooled"], []],
  [`${WATCHERS} call user`, ["locate"], ["shop"]],
  [`${WATCHERS} call`, ["describeDatabase"], ["shop"]],
  [WATCHERS, ["activity", "statistics"], ["shop"]],
  [
    READERS,
    [
      "backup",
      "changes",
      "diff",
      "openPages",
      "startReplica",
      "exportReplica",
      "readFrames",
      "listConsumers",
    ],
    ["shop", {}],
  ],
  [READERS, ["readChanges", "query"], [query("SELECT 1")]],
  [WRITERS, ["readChanges"], [{ database: "shop", consumer: "search" }]],
  [WRITERS, ["cancel", "acknowledge", "deleteConsumer"], ["shop"]],
  [WRITERS, ["write"], [write("DELETE FROM t")]],
  [WRITERS, ["write"], [write("", { statements: [] })]],
  [`${WRITERS} user`, ["writeOutcome"], [{ database: "shop", idempotencyKey: "key" }]],
  [`${READERS} call`, ["beginTransaction"], ["shop", { access: "write" }]],
  [
    OWNERS,
    ["createDatabase", "dropDatabase", "restore", "restoreAsOf", "openPageWriter"],
    ["shop", {
      asOf: {},
    }],
  ],
  [OWNERS, ["acquireMount"], [{ databases: [{ name: "shop" }] }]],
  [OWNERS, ["renewMount", "recordMount", "accessMount", "releaseMount", "fenceMount"], ["1.a:shop"]],
  [OWNERS, ["readMount", "commitMount"], [{ owner: "1.a:shop" }]],
  [ADMINS, ["acquireMount"], [{ databases: [{ name: "shop" }, { name: "unlisted" }] }]],
  [ADMINS, ["commitMount"], [{ owner: "1.a:shop,unlisted", database: "shop" }]],
  [ADMINS, ["clearMark"], ["shop"]],
  [OWNERS, ["branch"], ["shop", { name: "shop" }]],
  [OWNERS, ["rollback"], ["shop", { keepAs: "shop", target: { index: 1 } }]],
  ["admin monitor", ["metrics"], []],
  [ADMINS, ["fleetStep", "checkpoint", "addMember", "removeMember", "changeMember"], ["shop"]],
  [ADMINS, ["transferLeadership", "beginIndexRange", "allowNewFormats", "takeOverArchive"], []],
  ["", ["forward", "handleForwarded"], []],
];

Deno.test("each method reaches the node only for the callers that may use it, and only with a valid token", async () => {
  for (const [callers, names, given] of METHODS) {
    for (const name of names) {
      const permitted = await allowed(({ call, calls }) =>
        (call(name, ...given) as Promise<unknown>).catch((error) => {
          deepStrictEqual(calls, []);
          throw error;
        })
      );
      strictEqual(permitted, callers, name);
      for (
        const check of callers === "" ? [] : [() => Promise.reject(REVOKED), () => {
          throw REVOKED;
        }]
      ) {
        const { call, calls, token } = open(CALLERS.admin);
        token.check = check;
        await rejects(call(name, ...given) as Promise<unknown>, REVOKED);
        deepStrictEqual(calls, []);
      }
    }
  }
});

Deno.test("a call that involves a second database needs a permission for that one too", async () => {
  const cases = [
    ["restoreAsOf", { from: "blog", asOf: {} }, "call", "read", "schema"],
    ["restoreAsOf", { keepAs: "blog", asOf: {} }, "write", "schema", "schema"],
    ["diff", { from: "blog" }, "call", "read", "read"],
    ["branch", { name: "blog" }, "write", "schema", "read"],
    ["rollback", { keepAs: "blog", target: { index: 1 } }, "write", "schema", "schema"],
    ["rollback", { keepAs: "shop", target: { database: "blog" } }, "write", "schema", "schema"],
  ] as const;
  for (const [name, options, lacking, sufficient, own] of cases) {
    const call = async (...grants: UserGrant[]) => await open(client(...grants)).call(name, "shop", options);
    await rejects(call(on("schema"), on(lacking, "blog")), { code: "forbidden", message: /blog/ });
    await rejects(call(on(own === "read" ? "call" : "write"), on("schema", "blog")), {
      code: "forbidden",
      message: /shop/,
    });
    strictEqual(await call(on(own), on(sufficient, "blog")), name);
  }
});

Deno.test("each statement needs its permission in a query, a write and a transaction", async () => {
  const [callers, users] = [`${WRITERS} call`, `${WRITERS} call user`];
  const rows = [
    "INSERT INTO t VALUES (1)",
    "replace INTO t VALUES (1)",
    "UPDATE t SET a = 1",
    "/**/ DELETE FROM t",
  ];
  const others = [
    "WITH c AS (SELECT 1) SELECT 1",
    "EXPLAIN SELECT 1",
    "PRAGMA user_version",
    "CREATE TEMP TABLE t (a)",
  ];
  const cases: readonly (readonly [string[], query: string, write: string, transaction: string])[] = [
    [["SELECT 1", "VALUES (1)"], READERS, WRITERS, READERS],
    [["", "SAVEPOINT s", "RELEASE s", "ROLLBACK TO s"], READERS, WRITERS, `${READERS} call`],
    [[...rows, ...others, "DROP VIEW temp.v"], READERS, WRITERS, `${WRITERS} read`],
    [
      ["CREATE TABLE t (a)", "DROP TABLE t", "ALTER TABLE t ADD b", "VACUUM", "ANALYZE", "REINDEX"],
      READERS,
      OWNERS,
      `${OWNERS} read`,
    ],
    [
      ["CREATE TEMP TRIGGER g INSERT ON t BEGIN SELECT 1; END", "PRAGMA concurrent_transactions = ON"],
      READERS,
      OWNERS,
      `${OWNERS} read`,
    ],
    // An older leader would obey this comment.
    [["/*dqlite ignore_check_constraints*/DELETE FROM t"], READERS, OWNERS, `${OWNERS} read`],
    [
      ["()", "(?)", "( ?2 )", "(:a)", "('it''s')", "(-1.5)", "(NULL)"].map((input) =>
        `CALL cart.add${input}`
      ),
      `${READERS} call user`,
      users,
      `${READERS} call`,
    ],
    [["CALL malformed"], `${READERS} call user`, users, `${READERS} call`],
    [
      ["((SELECT a FROM t))", "('' || (SELECT a FROM t) || '')", "(?) + (?)", "(a)"].map((input) =>
        `CALL cart.add${input}`
      ),
      READERS,
      WRITERS,
      READERS,
    ],
    [["CALL jobs.add(?)"], READERS, WRITERS, READERS],
    [["CALL modules.deploy(?)", "CALL timers.instantiate(?)"], READERS, OWNERS, `${OWNERS} read`],
    [["CALL modules.instantiate(?)"], READERS, "", "read"],
  ];
  for (const [statements, ...expected] of cases) {
    for (const sql of statements) {
      // A reader's transaction is read-only, so the node rejects its writes.
      deepStrictEqual(
        [
          await allowed(({ node }) => node.query(query(sql))),
          await allowed(({ node }) => node.write(write(sql))),
          await allowed(async ({ node }) => (await begin(node)).run(statement(sql), OPTIONS)),
        ],
        expected,
        sql,
      );
    }
  }
  const unchecked = {
    ...statement("DELETE FROM t"),
    options: { dqliteSettings: ["ignore_check_constraints"] },
  } as const;
  strictEqual(await allowed(({ node }) => node.write({ ...write(""), statements: [unchecked] })), OWNERS);
  strictEqual(
    await allowed(async ({ node }) => (await begin(node)).run(unchecked, OPTIONS)),
    `${OWNERS} read`,
  );
  strictEqual(
    await allowed(async ({ node }) => (await begin(node, "read")).run(statement("DROP TABLE t"), OPTIONS)),
    READERS,
  );
  const batch = (...texts: string[]) =>
    allowed(({ node }) => node.write(write("", { kind: "batch", statements: texts.map(statement) })));
  deepStrictEqual(
    [
      await batch(CALL, CALL),
      await batch(CALL, "DELETE FROM t"),
      await batch("DELETE FROM t", "DROP TABLE t"),
    ],
    [callers, WRITERS, OWNERS],
  );
});

Deno.test("a call grant covers only its modules, and allows an expression only with read permission", async () => {
  const grant = { ...on("call"), modules: ["cart"] };
  const explained = grantedNode(spyNode().node, client(grant), () => {}, (...given) => given.join(" in "));
  await rejects(explained.write(write("CALL bank.pay(?)")), {
    message: /permission to call it; bank in shop$/,
  });
  await rejects(open(client(grant)).node.write(write("CALL bank.pay(?)")), {
    message: /permission to call it$/,
  });
  strictEqual(await open(client(grant, on("read"))).node.write(write("CALL cart.add(1 + 1)")), "write");
});

Deno.test("only an administrator may exceed the usual timeout, and an end user may only make plain calls", async () => {
  for (
    const [timeoutMs, callers] of [[LIMITS.requestMsMax, WRITERS], [LIMITS.requestMsMax + 1, ADMINS]] as const
  ) {
    const sql = "CALL cart.add(1 + 1)";
    const withReaders = callers === ADMINS ? ADMINS : READERS;
    strictEqual(await allowed(({ node }) => node.query(query(sql, { timeoutMs }))), withReaders);
    strictEqual(await allowed(({ node }) => node.write(write(sql, { timeoutMs }))), callers);
    strictEqual(
      await allowed(async ({ node }) => (await begin(node)).run(statement(sql), { ...OPTIONS, timeoutMs })),
      withReaders,
    );
  }
  strictEqual(
    await allowed(({ node }) => node.query(query(CALL, { asOf: { index: 1 } }))),
    `${READERS} call`,
  );
  for (const option of [{ kind: "batch" }, { isDry: true }, { isQueued: true }]) {
    strictEqual(await allowed(({ node }) => node.write(write(CALL, option))), `${WRITERS} call`);
  }
  strictEqual(await open(CALLERS.user).node.write(write(CALL, { isDry: false, isQueued: false })), "write");
});

Deno.test("a request carries the client's own token ID and caller, whatever the client claims", async () => {
  const claimed = { tokenId: "forged", caller: { mayRunInternal: true, seesDiagnostics: true } };
  const reader = { user: undefined, mayRunInternal: false, seesDiagnostics: true };
  for (const [sql, caller] of [[CALL, reader], ["SELECT 1", undefined]] as const) {
    const { node, calls, sql: inner } = open(CALLERS.read);
    await node.query(query(sql, claimed));
    deepStrictEqual(calls, [["query", query(sql, { tokenId: "id", caller })]]);
    const transaction = await node.beginTransaction("shop", {
      access: "write",
      timeoutMs: 9,
      tokenId: "forged",
    });
    await transaction.run({ ...statement(sql), caller: claimed.caller }, OPTIONS);
    deepStrictEqual(inner.transaction.options, { access: "read", timeoutMs: 9, tokenId: "id" });
    deepStrictEqual(inner.transaction.runs, [{ ...statement(sql), ...OPTIONS, caller }]);
    const writer = open(CALLERS.write);
    await writer.node.write(write(sql, claimed));
    deepStrictEqual(writer.calls.at(-1), [
      "write",
      write(sql, { tokenId: "id", caller: caller && { ...reader, mayRunInternal: true } }),
    ]);
  }
  for (const principal of [CALLERS.write, CALLERS.call]) {
    const { node, call, calls } = open(client(...principal.grants, on("read")));
    deepStrictEqual([(await begin(node)).isReadOnly, (await begin(node, "read")).isReadOnly], [false, true]);
    await call("readChanges", { database: "shop", tokenId: "forged" });
    deepStrictEqual(calls.at(-1), ["readChanges", { database: "shop", tokenId: "id", storedTokenMs: 50 }]);
  }
});

Deno.test("every read of history is limited by the token's creation time", async () => {
  const principals = [
    [CALLERS.admin, {}],
    [CALLERS.schema, { tokenCreatedMs: 50, storedTokenMs: 50 }],
    [{ ...CALLERS.schema, id: undefined }, { tokenCreatedMs: 50, storedTokenMs: undefined }],
    [
      { ...CALLERS.schema, createdMs: undefined },
      { tokenCreatedMs: Number.MAX_SAFE_INTEGER, storedTokenMs: Number.MAX_SAFE_INTEGER },
    ],
  ] as const;
  for (const [principal, age] of principals) {
    const sent = (index: number) => ({ index, tokenCreatedMs: 0 });
    const limited = (index: number) => ({ ...sent(index), ...age });
    const requests = (
      asOf: typeof sent | typeof limited,
      more: object,
      ...last: unknown[]
    ): [keyof NodeService, ...unknown[]][] => [
      ["query", query("SELECT 1", { asOf: asOf(1), caller: undefined, ...more })],
      ["backup", "shop", 9, "as_of", asOf(1), ...Object.values(more)],
      ["backup", "shop", 9, "stale", undefined, ...Object.values(more)],
      ["changes", "shop", 8, last[0], { countMax: 1 }],
      ["openPages", "shop", 8, 9, ...last],
      ["restoreAsOf", "shop", { asOf: asOf(1), replace: true }],
      ["branch", "shop", { name: "shop", asOf: asOf(1) }],
      ["branch", "shop", { name: "shop", asOf: undefined }],
      ["diff", "shop", { fromAsOf: asOf(1), asOf: asOf(2), ...more }],
      ["diff", "shop", { fromAsOf: undefined, asOf: undefined, ...more }],
      ["rollback", "shop", { keepAs: "shop", target: asOf(1) }],
      ["rollback", "shop", { keepAs: "shop", target: { database: "shop" } }],
    ];
    const { call, calls } = open(principal);
    for (const request of requests(sent, {}, 0)) await call(...request);
    deepStrictEqual(calls, requests(limited, { tokenId: principal.id }, age));
  }
});

Deno.test("listings, reports and notifications show only what the caller may see", async () => {
  const cases = [
    [CALLERS.admin, NAMES, NAMES, ["shop"]],
    [CALLERS.monitor, NAMES, NAMES, []],
    [client(on("call", "shop*"), on("read")), ["shop", "shop-2"], ["shop"], ["shop"]],
    [CALLERS.call, ["shop"], [], []],
    [CALLERS.other, ["blog"], ["blog"], []],
  ] as const;
  for (const [principal, known, seen, kept] of cases) {
    const { node, call, calls } = open(principal, {
      watch: (
        databases,
        listener,
        onEnd,
      ) => (NAMES.filter(databases as (name: string) => boolean).forEach((name) => listener(name, 7)), onEnd),
      keepMysqlText: (...given) => given,
    });
    const isClient = principal.role === "client";
    const named = (names: readonly string[]) => names.map((name) => ({ name }));
    deepStrictEqual([await node.listDatabases("stale"), await node.listMoved()], [named(known), known]);
    strictEqual(calls[0]?.[1], "stale");
    deepStrictEqual(await node.listDatabases("stale", { limit: 1 }), named(known.slice(0, 1)));
    deepStrictEqual(await node.describeMoved({ limit: 1 }), named(known.slice(0, 1)));
    deepStrictEqual(await node.listMoved({ limit: 1, after: "a" }), known.slice(0, 1));
    deepStrictEqual(calls.at(-1), ["listMoved", { limit: undefined, after: "a" }]);
    deepStrictEqual(
      [
        NAMES.filter((name) => node.changeIndex(name) === 7),
        NAMES.filter((name) => node.schemaIndex(name) === 6),
      ],
      [known, known],
    );
    for (const name of NAMES.filter((name) => !(known as readonly string[]).includes(name))) {
      deepStrictEqual([node.changeIndex(name), node.schemaIndex(name)], [0, 0]);
    }
    const notified: unknown[] = [];
    strictEqual(call("watch", () => true, (...given: unknown[]) => notified.push(given), "onEnd"), "onEnd");
    deepStrictEqual(notified, known.map((name) => [name, 7]));
    const refusedStatements = seen.map((database) => ({ database }));
    const details = isClient ? { archive: undefined, problems: undefined } : { archive: "a", problems: "p" };
    deepStrictEqual(await node.cluster(), { id: 1, refusedStatements, ...details });
    deepStrictEqual(await node.traffic(), {
      stepMs: 1,
      members: isClient ? [] : ["m"],
      databases: named(seen),
    });
    await call("clusterStatistics", ["*"], "hour");
    deepStrictEqual(calls.at(-1), ["clusterStatistics", isClient ? seen : undefined, "hour"]);
    deepStrictEqual(
      call("keepMysqlText", "shop", "sql", "text"),
      kept.length === 0 ? undefined : ["shop", "sql", "text"],
    );
    deepStrictEqual(await call("fleetView", "stale"), { cluster: "east", problem: "p" });
    deepStrictEqual(calls.at(-1), ["fleetView", "stale"]);
  }
  deepStrictEqual(await open(CALLERS.user).node.fleetView(), { cluster: "east", problem: undefined });
  strictEqual(await open(CALLERS.user, { fleetView: () => undefined }).node.fleetView(), undefined);
});

Deno.test("a write creates a missing database only with schema permission or a template", async () => {
  const missing = new NodeError("database_not_found", "missing");
  const methods = { changeIndex: () => 0, describeDatabase: () => Promise.reject(missing) };
  const template = { from: "base", prefix: "", suffix: "", countMax: 1, perMinuteMax: 1 };
  for (const action of [begin, (node: NodeService) => node.write(write(CALL))]) {
    for (
      const principal of [
        CALLERS.write,
        CALLERS.call,
        client(on("call"), { ...on("call", "blog"), template }),
      ]
    ) {
      await rejects(action(open(principal, methods).node), { code: missing.code });
      await action(open(principal, { ...methods, changeIndex: () => 1 }).node);
    }
    for (const principal of [CALLERS.schema, client(on("call"), { ...on("call"), template })]) {
      await action(open(principal, methods).node);
    }
  }
  await begin(open(CALLERS.write, methods).node, "read");
});

Deno.test("a writer's statements cannot reach a permanent table through a temporary table's name", async () => {
  for (
    const [principal, expected] of [
      [CALLERS.write, "DROP TABLE  temp.t"],
      [CALLERS.schema, "DROP TABLE t"],
    ] as const
  ) {
    const { node, calls, sql } = open(principal);
    const statements = ["CREATE TEMP TABLE t (a)", "DROP TABLE t"].map(statement);
    await node.write(write("", { statements }));
    const transaction = await begin(node);
    for (const each of statements) await transaction.run(each, OPTIONS);
    const [, batch] = calls.find(([name]) => name === "write") as [string, { statements: typeof statements }];
    for (const sent of [batch.statements, sql.transaction.runs]) {
      strictEqual(sent[1]?.sql, expected);
    }
  }
});

Deno.test("an end user's idempotency key is stored privately, and errors show the key that was sent", async () => {
  const failing = ({ idempotencyKey }: { idempotencyKey?: string }) =>
    Promise.reject(new NodeError("idempotency_mismatch", `key ${idempotencyKey} is in use`));
  const { node, call, calls } = open(CALLERS.user, { write: failing });
  await rejects(node.write(write(CALL, { idempotencyKey: "k" })), { message: "key k is in use" });
  await call("writeOutcome", { database: "shop", idempotencyKey: "k" });
  const keys = calls.slice(-2).map(([, request]) => (request as { idempotencyKey: string }).idempotencyKey);
  deepStrictEqual(keys, Array(2).fill(storedKey(CALLERS.user, "k")));
});

Deno.test("a revoked token can roll back its open transaction, but cannot continue or commit it", async () => {
  const { node, sql, token, call, calls } = open(CALLERS.schema);
  deepStrictEqual([await (await begin(node)).commit(5), sql.transaction.commitMs], [{ index: 1 }, 5]);
  const pages = await call("openPageWriter", "shop", "options") as {
    commit(...given: unknown[]): Promise<unknown>;
  };
  deepStrictEqual(
    [calls.at(-1), await pages.commit(1, 2, 3)],
    [["openPageWriter", "shop", "options"], [1, 2, 3]],
  );
  const transaction = await begin(node);
  sql.takeCalls();
  token.check = () => Promise.reject(REVOKED);
  await rejects(async () => await transaction.run(statement("SELECT 1"), OPTIONS), REVOKED);
  await rejects(transaction.commit(5), REVOKED);
  await rejects(pages.commit(), REVOKED);
  await transaction.rollback();
  deepStrictEqual(sql.takeCalls(), ["rollback"]);
});

Deno.test("a client without read permission receives no diagnostics from any call", async () => {
  const failed = new NodeError("procedure_failed", "failed", { printed: "secret" });
  const fail = () => Promise.reject(failed);
  for (
    const [principal, details] of [
      [CALLERS.call, {}],
      [client(on("call"), on("read")), failed.details],
    ] as const
  ) {
    const { node, sql } = open(principal, {
      query: fail,
      write: fail,
      describeDatabase: fail,
      cluster: fail,
      live: (_request, listener) => (listener(failed), () => {}),
    });
    sql.fail(`run ${CALL}`, failed);
    sql.fail("commit", failed);
    const transaction = await begin(node);
    for (
      const action of [
        () => node.query(query(CALL)),
        () => node.write(write(CALL)),
        () => node.describeDatabase("shop"),
        () => transaction.run(statement(CALL), OPTIONS),
        () => transaction.commit(5),
        () => new Promise((_, reject) => node.live(query(CALL) as never, reject)),
      ]
    ) await rejects(async () => await action(), { code: "procedure_failed", details });
    await rejects(node.cluster(), failed);
  }
  const { node } = open(CALLERS.call, {
    query: () => "inline",
    write: () => Promise.reject(new RangeError("a bug")),
  });
  strictEqual(node.query(query(CALL)), "inline");
  await rejects(node.write(write(CALL)), RangeError);
});

function subscribe(principal: Principal, sql = CALL) {
  const state = { send: (() => {}) as (update: unknown) => void, stops: 0, received: [] as unknown[] };
  const fixture = open(principal, {
    live: (_request, listener) => (state.send = listener as typeof state.send, () => state.stops++),
  });
  const listener: LiveListener = (update) =>
    void state.received.push(update instanceof NodeError ? update.code : update);
  return { ...fixture, state, stop: fixture.node.live(query(sql, { tokenId: "forged" }) as never, listener) };
}

Deno.test("a subscription is authorized like a query, and counts toward its user's or token's limit", async () => {
  const signed = { ...CALLERS.call, id: undefined, claimsDigest: "digest", user: null };
  for (
    const [principal, clientId] of [
      [CALLERS.call, "id"],
      [CALLERS.user, "user ann"],
      [signed, "digest"],
    ] as const
  ) {
    const [{ calls }, denied] = [subscribe(principal), subscribe(principal, "SELECT 1")];
    await setImmediate();
    const caller = { user: principal.user ?? undefined, mayRunInternal: false, seesDiagnostics: false };
    deepStrictEqual(calls.map((call) => call.slice(0, 2)), [[
      "live",
      query(CALL, { caller, clientId, tokenId: principal.id }),
    ]]);
    deepStrictEqual([denied.calls, denied.state.received], [[], ["forbidden"]]);
  }
});

Deno.test("a subscription's caller has the permissions for its database", async () => {
  const { calls } = subscribe(CALLERS.write);
  await setImmediate();
  const { caller } = calls[0]?.[1] as { caller: unknown };
  deepStrictEqual(caller, { user: undefined, mayRunInternal: true, seesDiagnostics: true });
});

Deno.test("a subscription delivers updates in order, and nothing after an error, a revocation or a stop", async () => {
  for (const end of ["error", "revocation", "stop", "stop during a failing check"] as const) {
    const { state, token, stop } = subscribe(CALLERS.read);
    await setImmediate();
    const slow = Promise.withResolvers<void>();
    token.check = () => (token.check = () => {}, slow.promise);
    for (const update of [1, 2]) state.send(update);
    await setImmediate();
    slow.resolve();
    await setImmediate();
    if (end === "error") state.send(new NodeError("timeout", "late"));
    else {
      token.check = () => {
        if (end !== "revocation") stop();
        if (end !== "stop") throw REVOKED;
      };
    }
    for (const update of [3, 4]) state.send(update);
    await setImmediate();
    const last = end === "error" ? ["timeout"] : end === "revocation" ? ["unauthorized"] : [];
    deepStrictEqual([state.received, state.stops], [[1, 2, ...last], 1], end);
  }
  const [stopped, revoked] = [subscribe(CALLERS.read), subscribe(CALLERS.read)];
  stopped.stop();
  revoked.token.check = () => Promise.reject(REVOKED);
  await setImmediate();
  deepStrictEqual([stopped.calls, revoked.calls, revoked.state.received], [[], [], ["unauthorized"]]);
});
