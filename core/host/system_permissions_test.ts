import assert from "node:assert/strict";
import { reportMissingPermissions } from "./system_permissions.ts";

Deno.test("reportMissingPermissions() names each permission that was not granted", {
  permissions: { sys: ["setPriority", "networkInterfaces", "systemMemoryInfo"] },
}, () => {
  const logged: unknown[] = [];
  reportMissingPermissions({ event: (name, { advice }) => logged.push(name, advice) });
  assert.deepEqual(logged, ["permission_missing", "add statfs to --allow-sys"]);
});
