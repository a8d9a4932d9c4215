/** Sends the same MySQL commands to the leader and to a follower, and compares the response packets. */
import { deepStrictEqual, strictEqual } from "node:assert/strict";
import { Buffer } from "node:buffer";
import { Accounts } from "../../net/protocols/mysql/accounts.ts";
import { Commands } from "../../net/protocols/mysql/commands.ts";
import { failureOf } from "../../net/protocols/mysql/failure_codes.ts";
import { HEAD_BYTES } from "../../net/protocols/mysql/packets/packet_writer.ts";
import { Command } from "../../net/protocols/mysql/packets/protocol.ts";
import { Reply } from "../../net/protocols/mysql/packets/reply.ts";
import { NamedLocks } from "../../net/protocols/mysql/locks/named_locks.ts";
import { ReadLocks } from "../../net/protocols/mysql/locks/read_locks.ts";
import { ClientMemory } from "../../net/server/sessions/client_memory.ts";
import { NodeCluster } from "../support/node_cluster.ts";
import { openAccess } from "../support/open_access.ts";
import { SeededRandom } from "../support/seeded_random.ts";

type Request = readonly [sql: string, error?: number];

const STATEMENTS: readonly Request[] = [
  ["INSERT INTO t (u, p) VALUES (NULL, 1), (NULL, 1)"],
  ["INSERT IGNORE INTO t (u) VALUES ('a'), (NULL), ('too long')"],
  ["SHOW WARNINGS"],
  ["INSERT INTO t (u) VALUES ('a') ON DUPLICATE KEY UPDATE n = n + 1"],
  ["REPLACE /*+ SET_VAR(foreign_key_checks = 0) */ INTO t (u, p) VALUES ('b', 999)"],
  ["SELECT LAST_INSERT_ID(), ROW_COUNT(), 9007199254740993, x'00ff', 'é😀'"],
  ["UPDATE t a JOIN t b ON a.p = b.id SET a.n = 2.5, b.at = '2026-01-02'"],
  ["SELECT *, n / 3 FROM t FOR UPDATE"],
  ["INSERT INTO t (u) VALUES ('A')", 1062],
  ["INSERT INTO t (p) VALUES (999)", 1452],
  ["DELETE FROM t WHERE id = 1", 1451],
  ["UPDATE t SET n = p", 1048],
  ["UPDATE t SET n = 0", 3819],
  ["UPDATE t SET u = REPEAT(u, 9)", 1406],
  ["DELETE FROM t WHERE p = 1", 1644],
  ["UPDATE t SET n = missing", 1054],
  ["SELECT * FROM missing", 1146],
  ["CALL notes.missing()", 1305],
];
const REQUESTS: readonly Request[] = [
  [
    "CREATE TABLE t (id BIGINT UNSIGNED AUTO_INCREMENT PRIMARY KEY, u CHAR(3) UNIQUE, at TIMESTAMP NULL, " +
    "n DECIMAL(5, 2) NOT NULL DEFAULT 1 CHECK (n > 0), p BIGINT UNSIGNED, FOREIGN KEY (p) REFERENCES t (id))",
  ],
  ["CREATE TRIGGER keep BEFORE DELETE ON t FOR EACH ROW IF OLD.p = 1 THEN SIGNAL SQLSTATE '45000'; END IF"],
  ["INSERT INTO t (u) VALUES ('a')"],
  ...STATEMENTS,
  ["BEGIN"],
  ...STATEMENTS,
  ["ROLLBACK TO missing", 1305],
  ["COMMIT"],
  ["ALTER TABLE t ADD UNIQUE (n)", 1062],
  ["SHOW CREATE TABLE t"],
  ["CREATE DATABASE main", 1007],
  ["USE missing", 1049],
];

function connect(cluster: NodeCluster, id: number): Commands {
  const [node, { clock }] = [cluster.node(id), cluster.network];
  const access = openAccess(node, clock);
  const principal = { id: undefined, role: "admin", grants: [] } as const;
  return new Commands({
    node,
    clock,
    principal,
    accounts: new Accounts(access, principal, "admin"),
    compatibility: access.compatibility,
    connectionId: 1,
    countsFound: false,
    createDatabases: true,
    snapshotIsolation: true,
    kill: () => Promise.resolve(false),
    login: { capabilities: 0, user: "admin", token: new Uint8Array(), database: "", plugin: "" },
    locks: new NamedLocks({ node, clock, random: new SeededRandom(1), onLost: () => {} }),
    readLocks: new ReadLocks({ node, clock, random: new SeededRandom(1) }),
    memory: new ClientMemory(),
  });
}

/** Each node gets the requests in its own, identical cluster, so that successful writes are comparable too. */
async function responsesOf(id: number): Promise<readonly string[]> {
  const cluster = await NodeCluster.start(2);
  const commands = connect(cluster, id);
  const responses: string[] = [];
  const send = async (command: number, body: Uint8Array): Promise<Buffer> => {
    const chunks: Buffer[] = [];
    const reply = new Reply((bytes) => Promise.resolve(void chunks.push(Buffer.from(bytes))), 0);
    const handled = commands.handle(Uint8Array.of(command, ...body), reply, new AbortController().signal);
    await cluster.finish(handled).catch((error) => reply.failure(failureOf(error)));
    const response = Buffer.concat(chunks);
    responses.push(response.toString("latin1"));
    return response.subarray(HEAD_BYTES);
  };
  for (const [sql, error] of REQUESTS) {
    const response = await send(Command.query, Buffer.from(sql));
    strictEqual(response[0] === 0xff ? response.readUInt16LE(1) : undefined, error, `${sql}: ${response}`);
    if (!sql.startsWith("SELECT") || error !== undefined) continue;
    const statementId = (await send(Command.prepare, Buffer.from(sql))).subarray(1, 5);
    await send(Command.execute, Uint8Array.of(...statementId, 0, 1, 0, 0, 0));
  }
  strictEqual(cluster.leaderId, 1);
  await cluster.finish(commands.close());
  await cluster.close();
  return responses;
}

Deno.test("the leader and a follower send a MySQL client the same packets", async () => {
  deepStrictEqual(await responsesOf(2), await responsesOf(1));
});
