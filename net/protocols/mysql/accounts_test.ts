import { rejects } from "node:assert/strict";
import { NodeError } from "../../../core/base/errors.ts";
import { Accounts } from "./accounts.ts";

Deno.test("Accounts confirms the credential with the cluster, except to show the client's own grants", async () => {
  const failing = (message: string) => () => Promise.reject(new NodeError("unauthorized", message));
  const access = { confirm: failing("local"), confirmCurrent: failing("cluster") };
  const accounts = new Accounts(access as never, { id: "root@%", role: "admin", grants: [] }, "root");
  const run = (statement: object) => accounts.run(statement as never, () => {});
  await rejects(run({ kind: "show" }), /local/);
  await rejects(run({ kind: "show", name: { user: "other", host: "%" } }), /cluster/);
  for (const kind of ["create", "alter", "drop", "grant"]) {
    await rejects(run({ kind, accounts: [] }), /cluster/);
  }
});
