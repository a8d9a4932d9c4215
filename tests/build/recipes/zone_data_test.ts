/** A release must not ship outdated time zone rules. */
import { strictEqual } from "node:assert/strict";

Deno.test("the time zone data package is the newest one", async () => {
  const source = Deno.readTextFileSync(new URL("../../../deno.json", import.meta.url));
  const { stdout } = await new Deno.Command("npm", {
    args: ["view", "moment-timezone", "version"],
    stderr: "inherit",
  }).output();
  strictEqual(
    /moment-timezone@([\d.]+)/.exec(source)?.[1],
    new TextDecoder().decode(stdout).trim(),
    "Update the package. If any future offset changes, correct the stored due times in former_due_time.ts, " +
      "and name the zones in the changelog",
  );
});
