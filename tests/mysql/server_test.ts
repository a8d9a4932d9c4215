import { deepStrictEqual, match, ok, strictEqual } from "node:assert/strict";
import { assertDefined } from "../../core/base/assert.ts";
import { Command } from "../../net/protocols/mysql/packets/protocol.ts";
import { SeededRandom } from "../support/seeded_random.ts";
import { packet, PacketClient } from "./packet_client.ts";
import { withServer } from "./with_server.ts";

const GBK = 28;
const TOKEN = "the-first-admin";

Deno.test("a client logs in with a token id or admin as the user and the token as the password", async () => {
  await withServer(TOKEN, async (port, access) => {
    const { id, token } = await access.tokens.create({
      role: "client",
      grants: [{ database: "main", right: "read" }],
      expiresMs: undefined,
      note: "",
    });
    const [OK, ERROR] = [0, 0xff];
    for (
      const [user, password, plugin, expected] of [
        ["admin", TOKEN, undefined, OK],
        // MariaDB clients start with this authentication plugin, and the server asks them to switch plugins.
        ["admin", TOKEN, "mysql_native_password", OK],
        [id, token, undefined, OK],
        [id, TOKEN, undefined, ERROR],
        ["admin", `${TOKEN}x`, undefined, ERROR],
        ["admin", "", undefined, ERROR],
        ["nobody", TOKEN, undefined, ERROR],
      ] as const
    ) {
      const client = await PacketClient.connect(port);
      strictEqual(await client.logIn(user, password, plugin), expected, `${user} ${password} ${plugin}`);
      if (expected === ERROR) strictEqual(await client.next(), undefined, "the connection is closed");
      else if (user === id) {
        strictEqual(await client.ask(Command.query, "CREATE TABLE t (a)"), ERROR, "the token is read-only");
      } else strictEqual(await client.value("SELECT USER()"), "admin@%");
      client.close();
    }
  });
});

Deno.test("a client that could not load its plugin is asked to switch, even by a server without tokens", async () => {
  await withServer(undefined, async (port) => {
    for (
      const [plugin, password, steps] of [
        ["dummy_fallback_auth", "", ["plugin switch"]],
        ["dummy_fallback_auth", "any password", ["plugin switch", "fast authentication"]],
        ["mysql_native_password", "any password", []],
      ] as const
    ) {
      const client = await PacketClient.connect(port);
      strictEqual(await client.logIn("anyone", password, plugin), 0);
      deepStrictEqual(client.loginSteps, steps);
      strictEqual(await client.value("SELECT 1"), "1");
      client.close();
    }
  });
});

Deno.test("a read-only transaction rejects writes however it was requested", async () => {
  await withServer(undefined, async (port) => {
    const client = await PacketClient.connect(port);
    await client.logIn("anyone");
    const [OK, ERROR] = [0, 0xff];
    const ask = (sql: string) => client.ask(Command.query, sql);
    strictEqual(await ask("CREATE TABLE t (a INT)"), OK);
    const ways = [
      ["START TRANSACTION READ ONLY"],
      ["START TRANSACTION WITH CONSISTENT SNAPSHOT, READ ONLY"],
      ["SET TRANSACTION READ ONLY", "BEGIN"],
      ["SET SESSION TRANSACTION READ ONLY", "BEGIN"],
      ["SET SESSION TRANSACTION READ WRITE", "SET SESSION transaction_read_only = 1", "BEGIN"],
    ];
    for (const statements of ways) {
      for (const sql of [...statements, "SAVEPOINT s"]) strictEqual(await ask(sql), OK, sql);
      for (const sql of ["INSERT INTO t VALUES (1)", "UPDATE t SET a = 1"]) {
        strictEqual(await ask(sql), ERROR, `${statements}: ${sql}`);
      }
      strictEqual(await client.value("SELECT count(*) FROM t"), "0");
      strictEqual(await ask("COMMIT"), OK);
    }
    strictEqual(await ask("SET tx_read_only = OFF"), OK);
    strictEqual(await ask("INSERT INTO t VALUES (1)"), OK);
    client.close();
  });
});

Deno.test("settings that change string delimiting are rejected", async () => {
  await withServer(undefined, async (port) => {
    const client = await PacketClient.connect(port);
    strictEqual(await client.logIn("anyone"), 0);
    for (
      const setting of ["NAMES gbk", "character_set_client = big5", "sql_mode = 'NO_BACKSLASH_ESCAPES,ANSI'"]
    ) {
      strictEqual(await client.ask(Command.query, `SET ${setting}`), 0xff, setting);
    }
    strictEqual(await client.ask(Command.query, "SET NAMES 'utf8mb4', sql_mode = 'STRICT_TRANS_TABLES'"), 0);
    client.close();
    const other = await PacketClient.connect(port);
    strictEqual(await other.logIn("anyone", "", undefined, GBK), 0xff);
    other.close();
  });
});

Deno.test("a client that specifies no database gets the one that its token grants", async () => {
  await withServer(TOKEN, async (port, access) => {
    const admin = await PacketClient.connect(port);
    await admin.logIn("admin", TOKEN);
    await admin.ask(Command.query, "CREATE DATABASE blog");
    await admin.ask(Command.query, "CREATE DATABASE shop");
    admin.close();
    const grants = [{ database: "shop", right: "schema" }] as const;
    const { id, token } = await access.tokens.create({
      role: "client",
      grants,
      expiresMs: undefined,
      note: "",
    });
    const client = await PacketClient.connect(port);
    strictEqual(await client.logIn(id, token), 0);
    strictEqual(await client.value("SELECT DATABASE()"), "shop");
    strictEqual(await client.value("SHOW DATABASES"), "shop");
    strictEqual(await client.ask(Command.useDatabase, "blog"), 0xff);
    client.close();
  });
});

Deno.test("malformed input gets a response or a disconnect and does not affect other clients", async () => {
  const random = new SeededRandom(7);
  const pick = (count: number): number => Math.floor(random.next() * count);
  const commands = Object.values(Command);
  await withServer(undefined, async (port) => {
    const wellBehaved = await PacketClient.connect(port);
    strictEqual(await wellBehaved.logIn("anyone"), 0);
    await wellBehaved.ask(Command.query, "CREATE TABLE t (a)");
    let responses = 0;
    for (let connection = 0; connection < 60; connection += 1) {
      const client = await PacketClient.connect(port);
      // Some clients skip the login.
      if (connection % 4 > 0) await client.logIn("anyone");
      for (let round = 0; round < 12; round += 1) {
        const body = Uint8Array.from({ length: pick(40) }, () => random.next() < 0.5 ? 0 : pick(256));
        const text = [
          "SELECT ?",
          "INSERT INTO t VALUES ('a\\'",
          "SELECT 1; SELECT",
          "SHOW x",
          "SET a",
        ][pick(5)]!;
        const payload = random.next() < 0.5 ? new TextEncoder().encode(text) : body;
        const bytes = packet(Uint8Array.of(commands[pick(commands.length)]!, ...payload), pick(2));
        // If the length is wrong, the server reads the following bytes as a header, so no response is
        // expected.
        const isCut = random.next() < 0.05;
        if (isCut) bytes[0] = pick(256);
        try {
          await client.send(bytes);
          // Follow with a ping, because some commands have no response.
          await client.send(packet(Uint8Array.of(Command.ping), 0));
          if (isCut || await client.next() === undefined) break;
        } catch {
          break;
        }
        responses += 1;
      }
      client.close();
    }
    ok(responses > 120, `only ${responses} responses`);
    strictEqual(await wellBehaved.value("SELECT count(*) FROM t"), "0");
    wellBehaved.close();
  });
});

Deno.test("a client over the connection limit receives an error", async () => {
  await withServer(undefined, async (port) => {
    const client = await PacketClient.connect(port);
    const { payload } = assertDefined(await client.next(), "a response");
    match(new TextDecoder().decode(payload), /#08004Too many connections: the limit is \d+ /);
    strictEqual(await client.next(), undefined);
    client.close();
  }, 0);
});

Deno.test("announcing an oversized payload closes the connection without allocating memory", async () => {
  await withServer(undefined, async (port) => {
    const client = await PacketClient.connect(port);
    await client.next();
    // Before logging in, send a header that announces a 16 MiB packet.
    await client.send(Uint8Array.of(0xff, 0xff, 0xff, 1, 0));
    strictEqual(await client.next(), undefined);
    client.close();
  });
});
