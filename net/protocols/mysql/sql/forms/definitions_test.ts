import { MysqlSessions } from "../../../../../tests/support/mysql_sessions.ts";

Deno.test("a trigger stores the date or time that a string means, or fails", async () => {
  await using sessions = await MysqlSessions.start();
  const a = sessions.connect();
  await a.run(
    "CREATE TABLE source (day TEXT, hour TEXT, own DATE)",
    "CREATE TABLE target (day DATETIME, hour TIME)",
  );
  await a.run(
    "CREATE TRIGGER copy AFTER INSERT ON source FOR EACH ROW INSERT INTO target VALUES (NEW.day, NEW.hour)",
  );
  await a.run("CREATE TRIGGER fill BEFORE UPDATE ON source FOR EACH ROW SET NEW.own = NEW.day");
  await a.run("INSERT INTO source (day, hour) VALUES ('2020-01-02', '03:04:05'), (NULL, NULL)");
  for (const day of ["2020/01/02", "20200102", "200102", "2020-1-2", "now", ""]) {
    await a.expect(`INSERT INTO source (day) VALUES ('${day}')`, 1292);
    await a.expect(`UPDATE source SET day = '${day}'`, 1292);
  }
  await a.expect("INSERT INTO source (hour) VALUES ('030405')", 1292);
  await a.expect("SELECT * FROM target", "2020-01-02 00:00:00,03:04:05|NULL,NULL");
  await a.run(
    "CREATE TRIGGER stamp AFTER DELETE ON t FOR EACH ROW INSERT INTO target VALUES (CURTIME(), NOW())",
    "CREATE TRIGGER fixed BEFORE INSERT ON target FOR EACH ROW SET NEW.day = '2020/01/02'",
    "DELETE FROM t",
  );
});
