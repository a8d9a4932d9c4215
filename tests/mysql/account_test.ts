/** Tests user accounts with passwords, as installers create them. */
import { deepStrictEqual, match, strictEqual } from "node:assert/strict";
import { PacketClient } from "./packet_client.ts";
import { withServer } from "./with_server.ts";

const TOKEN = "first";
const SCHEMA = "CREATE, ALTER, DROP, INDEX, REFERENCES, TRIGGER, CREATE VIEW";

async function logIn(port: number, user: string, password: string): Promise<PacketClient | undefined> {
  const client = await PacketClient.connect(port);
  if (await client.logIn(user, password) === 0) return client;
  client.close();
  return undefined;
}

async function errorOf(client: PacketClient, sql: string): Promise<number | undefined> {
  const response = await client.query(sql);
  return "error" in response ? response.error : undefined;
}

Deno.test("a user created by an installer can access only its own database", async () => {
  await withServer(TOKEN, async (port) => {
    const admin = (await logIn(port, "admin", TOKEN))!;
    await admin.run(
      "CREATE DATABASE IF NOT EXISTS `wp` DEFAULT CHARACTER SET utf8mb4 COLLATE utf8mb4_unicode_520_ci",
      "CREATE DATABASE other",
      "CREATE USER wp@localhost IDENTIFIED BY 'geheim ü'",
      "GRANT ALL PRIVILEGES ON wp.* TO wp@localhost",
      "FLUSH PRIVILEGES",
    );
    strictEqual(await logIn(port, "wp", "wrong"), undefined);
    strictEqual(await logIn(port, "wp", ""), undefined);
    const client = (await logIn(port, "wp", "geheim ü"))!;
    await client.run("USE wp", "CREATE TABLE posts (id INT)", "INSERT INTO posts VALUES (1)");
    strictEqual(await errorOf(client, "USE other"), 1044);
    strictEqual(await client.value("SHOW TABLES FROM information_schema LIKE 'views'"), "VIEWS");
    strictEqual(await errorOf(client, "CREATE USER a"), 1227);
    strictEqual(await errorOf(client, "SHOW GRANTS FOR admin"), 1227);
    strictEqual(await client.value("SELECT CURRENT_USER()"), "wp@localhost");
    deepStrictEqual(await client.rows("SHOW GRANTS"), [
      ["GRANT USAGE ON *.* TO `wp`@`localhost`"],
      ["GRANT ALL PRIVILEGES ON `wp`.* TO `wp`@`localhost`"],
    ]);

    await admin.run(`REVOKE INSERT, UPDATE, DELETE, ${SCHEMA} ON wp.* FROM wp@localhost`);
    // A connection keeps the permissions that it had at login.
    const reader = (await logIn(port, "wp", "geheim ü"))!;
    deepStrictEqual(await reader.rows("SELECT id FROM wp.posts"), [["1"]]);
    strictEqual(await errorOf(reader, "INSERT INTO wp.posts VALUES (2)"), 1044);

    await reader.run("SET PASSWORD = 'new'");
    strictEqual(await logIn(port, "wp", "geheim ü"), undefined);
    (await logIn(port, "wp", "new"))!.close();

    await admin.run("DROP USER wp@localhost");
    strictEqual(await logIn(port, "wp", "new"), undefined);
    strictEqual(await errorOf(reader, "SELECT id FROM wp.posts"), 1045);
    for (const each of [admin, client, reader]) each.close();
  });
});

Deno.test("an account password is valid only for the MySQL protocol", async () => {
  await withServer(TOKEN, async (port, access) => {
    const admin = (await logIn(port, "admin", TOKEN))!;
    await admin.run("CREATE USER 'a'@'%' IDENTIFIED BY 'weak'");
    for (const user of ["a", "a@%"]) strictEqual(await access.passwordOf(user), undefined);
    for (const token of ["weak", "a@%", "wr_a@%_weak"]) {
      match(
        await Promise.resolve().then(() => access.admit(token)).then(() => "in", String),
        /unauthorized|wrong/,
      );
    }
    admin.close();
  });
});

Deno.test("account statements fail with MySQL's errors and never grant more than requested", async () => {
  await withServer(TOKEN, async (port) => {
    const admin = (await logIn(port, "admin", TOKEN))!;
    await admin.run(
      "CREATE USER IF NOT EXISTS 'a'@'%' IDENTIFIED WITH mysql_native_password BY 'x' REQUIRE NONE",
      "CREATE USER IF NOT EXISTS a IDENTIFIED BY 'y'",
      "ALTER USER IF EXISTS nobody IDENTIFIED BY 'y'",
      "DROP USER IF EXISTS nobody",
      "GRANT SELECT, INSERT, UPDATE, DELETE ON `a\\_%`.* TO a",
      "GRANT USAGE ON *.* TO a",
      "RENAME USER a TO b@'%'",
      "CREATE USER elsewhere@'10.1.%' IDENTIFIED BY 'x'",
      "GRANT ALL ON *.* TO root@localhost IDENTIFIED BY 'root' WITH GRANT OPTION",
    );
    for (
      const [sql, error] of [
        ["CREATE USER b", 1396],
        ["DROP USER a", 1396],
        ["ALTER USER a IDENTIFIED BY 'x'", 1396],
        ["GRANT SELECT ON *.* TO a", 1410],
        ["SHOW GRANTS FOR a", 1141],
        ["GRANT SELECT ON main.t TO b", 1235],
        ["GRANT SELECT (a) ON main.* TO b", 1235],
        ["GRANT SUPER ON *.* TO b", 1235],
        ["CREATE USER c ACCOUNT LOCK", 1235],
        ["CREATE USER c REQUIRE SSL", 1235],
      ] as const
    ) strictEqual(await errorOf(admin, sql), error, sql);
    deepStrictEqual(await admin.rows("SHOW GRANTS FOR b"), [
      ["GRANT USAGE ON *.* TO `b`@`%`"],
      ["GRANT SELECT, SHOW VIEW, INSERT, UPDATE, DELETE ON `a\\_%`.* TO `b`@`%`"],
    ]);
    strictEqual(await logIn(port, "elsewhere", "x"), undefined);
    const root = (await logIn(port, "root", "root"))!;
    await root.run(
      "CREATE DATABASE a_1",
      "CREATE USER c IDENTIFIED BY 'c'",
      "REVOKE ALL ON *.* FROM root@localhost",
    );
    root.close();
    const reduced = (await logIn(port, "root", "root"))!;
    strictEqual(await errorOf(reduced, "CREATE USER d"), 1227);
    for (const each of [admin, reduced]) each.close();
  });
});

Deno.test("REVOKE on all databases removes the admin role only if it takes a permission or GRANT OPTION", async () => {
  await withServer(TOKEN, async (port) => {
    const admin = (await logIn(port, "admin", TOKEN))!;
    await admin.run("CREATE USER r IDENTIFIED BY 'r'");
    const cases = { "FILE": true, "USAGE": true, "GRANT OPTION": false, [SCHEMA]: false };
    for (const [privileges, staysAdmin] of Object.entries(cases)) {
      await admin.run("GRANT ALL ON *.* TO r WITH GRANT OPTION", `REVOKE ${privileges} ON *.* FROM r`);
      strictEqual(
        (await admin.value("SHOW GRANTS FOR r")).endsWith("WITH GRANT OPTION"),
        staysAdmin,
        privileges,
      );
    }
    admin.close();
  });
});

Deno.test("account hosts, TRIGGER and PASSWORD EXPIRE follow MySQL's rules or fail", async () => {
  await withServer(TOKEN, async (port) => {
    const admin = (await logIn(port, "admin", TOKEN))!;
    const warningsOf = async (sql: string): Promise<string> => {
      await admin.run(sql);
      return String(await admin.rows("SHOW WARNINGS"));
    };
    const accountOf = async (user: string, password: string): Promise<string | undefined> => {
      const client = await logIn(port, user, password);
      return await client?.value("SELECT CURRENT_USER()").finally(() => client.close());
    };
    // Each host is more specific than the one before it.
    for (const host of ["%", "127.%.1", "127.0.0._", "127.0.0.0/255.0.0.0", "127.0.0.0/24", "127.0.0.1"]) {
      strictEqual(await warningsOf(`CREATE USER a@'${host}' IDENTIFIED BY 'p'`), "");
      await admin.run(`GRANT SELECT ON main.* TO a@'${host}'`);
      strictEqual(await accountOf("a", "p"), `a@${host}`);
    }
    await admin.run(
      "ALTER USER a@'127.0.0.1' IDENTIFIED BY 'q'",
      "CREATE USER b@'10.0.0.0/8' IDENTIFIED BY 'p'",
    );
    deepStrictEqual([await accountOf("a", "p"), await accountOf("b", "p")], [undefined, undefined]);
    match(await warningsOf("CREATE USER c@'web.example'"), /No client can log in/);
    strictEqual(await errorOf(admin, "CREATE USER e PASSWORD EXPIRE"), 1235);

    match(
      await warningsOf("GRANT SELECT, SHOW VIEW, TRIGGER, LOCK TABLES ON d.* TO a"),
      /did not receive TRIGGER on/,
    );
    match(
      String(await admin.rows("SHOW GRANTS FOR a")),
      /SELECT, SHOW VIEW ON `d`/,
    );
    strictEqual(await warningsOf("GRANT ALL ON *.* TO a"), "");
    admin.close();
  });
});

Deno.test("a GRANT or REVOKE that cannot be exact fails and changes no account", async () => {
  await withServer(TOKEN, async (port) => {
    const admin = (await logIn(port, "admin", TOKEN))!;
    await admin.run(
      "CREATE USER none, reader, owner, wide, root",
      "GRANT SELECT ON d.* TO reader",
      "GRANT ALL ON d.* TO owner",
      "GRANT ALL ON `%`.* TO wide WITH GRANT OPTION",
      "GRANT ALL ON *.* TO root WITH GRANT OPTION",
    );
    const state = async (): Promise<unknown> => [
      await admin.rows("SELECT * FROM mysql.user"),
      await admin.rows("SELECT * FROM mysql.db"),
    ];
    const before = await state();
    for (
      const sql of [
        "GRANT INSERT ON d.* TO reader",
        "GRANT CREATE ON d.* TO none",
        "GRANT SELECT, INSERT, UPDATE, DELETE, CREATE, ALTER, DROP ON d.* TO none",
        "GRANT INSERT, UPDATE, DELETE ON d.* TO reader, none",
        "GRANT INSERT ON d.* TO wide",
        "GRANT INSERT ON d.* TO created IDENTIFIED BY 'p'",
        "GRANT SELECT ON `*`.* TO none",
        "REVOKE DELETE ON d.* FROM owner",
        "REVOKE EXECUTE ON d.* FROM owner",
        "REVOKE ALL ON d.* FROM owner, wide",
        "REVOKE ALL ON d.* FROM root",
        "REVOKE PROCESS ON *.* FROM root",
      ]
    ) strictEqual(await errorOf(admin, sql), 1235, sql);
    deepStrictEqual(await state(), before);
    strictEqual(await admin.value("SHOW GRANTS FOR wide"), "GRANT ALL PRIVILEGES ON *.* TO `wide`@`%`");
    await admin.run("GRANT INSERT, UPDATE, DELETE ON d.* TO reader", `GRANT ${SCHEMA} ON d.* TO reader`);
    admin.close();
  });
});
