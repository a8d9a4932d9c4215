/** Tests the state of a connection after its COMMIT or ROLLBACK fails. */
import { strictEqual } from "node:assert/strict";
import { withClient } from "./with_server.ts";

Deno.test("foreign_key_checks set in a transaction takes effect even if ending the transaction fails", async () => {
  await withClient(async (client) => {
    await client.run(
      "CREATE TABLE parent (id INT PRIMARY KEY)",
      "CREATE TABLE child (id INT, FOREIGN KEY (id) REFERENCES parent (id))",
      "SET foreign_key_checks = 0",
      "BEGIN",
      "INSERT INTO parent VALUES (1)",
      "SET foreign_key_checks = 1",
    );
    const errorOf = async (sql: string): Promise<number | false> => {
      const response = await client.query(sql);
      return "error" in response && response.error;
    };
    strictEqual(await errorOf("INSERT OR ROLLBACK INTO parent VALUES (1)"), 1062);
    strictEqual(await errorOf("COMMIT"), 1213);
    strictEqual(await errorOf("INSERT INTO child VALUES (2)"), 1452);
  });
});
