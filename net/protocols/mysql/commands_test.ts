import { Buffer } from "node:buffer";
import { MysqlSessions } from "../../../tests/support/mysql_sessions.ts";
import { type Login, readLogin } from "./packets/handshake.ts";
import { Capability } from "./packets/protocol.ts";

function loginOf(library: string, version: string, program: string): Login {
  const counted = (text: string): string => String.fromCharCode(text.length) + text;
  const attributes = ["_client_name", library, "_client_version", version, "program_name", program];
  const head = Buffer.alloc(32);
  head.writeUInt32LE(Capability.protocol41);
  return readLogin(
    Buffer.concat([head, Buffer.from(`root\0\0${counted(attributes.map(counted).join(""))}`)]),
  );
}

Deno.test("mysqldump --events can choose the terminology, as it does for MySQL 8.2 and later", async () => {
  await using sessions = await MysqlSessions.start();
  const dump = sessions.connect(1);
  await dump.run("SET @@SESSION.terminology_use_previous = BEFORE_8_2_0");
  await dump.run("SET @@SESSION.terminology_use_previous = NONE");
  await dump.expect("SELECT @@terminology_use_previous", "NONE");
});

Deno.test("MySQL 8's mysqldump finds no histograms, and fails instead of dumping no database", async () => {
  await using sessions = await MysqlSessions.start();
  const others = [
    loginOf("libmariadb", "3.3.14", "mysqldump"),
    loginOf("libmysql", "5.7.44", "mysqldump"),
    loginOf("libmysql", "8.4.2", "mysql"),
  ];
  for (const login of others) await sessions.connect(1, { login }).expect("SHOW DATABASES", "main");
  const dump = sessions.connect(1, { login: loginOf("libmysql", "8.4.2", "mysqldump") });
  await dump.expect("SELECT HISTOGRAM FROM information_schema.COLUMN_STATISTICS WHERE TABLE_NAME = 't'", "");
  await dump.expect("SHOW DATABASES", 1235);
  await dump.run("CREATE DATABASE mysql");
  await dump.expect("SHOW DATABASES", "main|mysql");
});
