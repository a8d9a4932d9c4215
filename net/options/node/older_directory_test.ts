import assert from "node:assert/strict";
import { assertRejected, options } from "../../../tests/support/parsed_line.ts";
import { SERVE } from "../../cli/node/serve.ts";

const SECRET = "s".repeat(32);

/** A data directory as version 0.1 leaves it. Later versions add `executors`. */
const OLDER = { "d/node.json": "{}" };

Deno.test("parseCommandLine() accepts unsafe options only for a version 0.1 data directory", () => {
  const lines = [
    [`--http 10.0.0.1:4001 --token t`, /--tls-cert and --tls-key, or accept it with --insecure http/],
    ["--cluster-secret short", /at least 32 random characters/],
  ] as const;
  for (const [line, reason] of lines) {
    assertRejected(/Cannot/, `serve --data d ${line}`);
    assertRejected(/Cannot/, `serve --data d ${line}`, {}, { ...OLDER, "d/executors": "" });
    const { warnings } = options(SERVE, `serve --data d ${line}`, {}, OLDER);
    assert.ok(warnings.some(({ facts }) => reason.test(facts.reason ?? "")), JSON.stringify(warnings));
    const later = { ...OLDER, "d/executors": "", "d/options-as-in-0.1": "" };
    assert.deepEqual(options(SERVE, `serve --data d ${line}`, {}, later).warnings, warnings);
  }
  const members = (line: string, files: Record<string, string>) => {
    const { allowOldMembers } = options(
      SERVE,
      `serve --data d --cluster-secret ${SECRET} ${line}`,
      {},
      files,
    );
    return allowOldMembers;
  };
  assert.deepEqual([members("", OLDER), members("--allow-old-members=false", OLDER), members("", {})], [
    true,
    false,
    false,
  ]);
  const { bootstrap } = options(SERVE, `serve --data d --cluster-secret ${SECRET}`, {}, OLDER);
  assert.equal(bootstrap, false, "no second cluster is bootstrapped");
  assertRejected(/without --token/, "serve --data d --http 10.0.0.1:4001", {}, OLDER);
});
