import assert from "node:assert/strict";
import { assertRejected, parse } from "../../tests/support/parsed_line.ts";
import { serveOptionsOf } from "./node/read_serve_options.ts";
import { environmentName } from "./option_spec.ts";
import { REMOVED_OPTIONS } from "./removed_options.ts";

Deno.test("a removed option fails as a flag, a variable and a config key", () => {
  for (const [name, { commands }] of REMOVED_OPTIONS) {
    for (const command of commands) {
      const line = command === "init" ? "init dir" : command;
      const variable = environmentName(name);
      const removed = (origin: string) => new RegExp(`^Cannot use ${origin}: the option no longer exists; `);
      assertRejected(removed(`--${name}`), `${line} --${name} value`);
      assertRejected(removed(`--${name}`), `${line} --${name}=false`);
      assertRejected(removed(variable), line, { [variable]: "false" });
      assertRejected(
        removed(`"${name}" in the config file c`),
        line,
        { WALRAFT_CONFIG: "c" },
        { c: JSON.stringify({ [name]: false }) },
      );
    }
  }
});

Deno.test("the error for a removed option names its replacement, also in an embedded node", () => {
  assertRejected(/use --listen dqlite=HOST:PORT$/, "serve --data d --listen mysql=127.0.0.1:1 --wire a:1");
  assert.throws(() => serveOptionsOf({ data: "d", wire: "a:1" }), /use --listen dqlite=HOST:PORT$/);
});

Deno.test("a node starts with the variables that Kubernetes sets for a service named walraft-wire", () => {
  parse("serve --data d", { WALRAFT_WIRE_PORT: "tcp://10.0.0.1:9001", WALRAFT_WIRE: "" });
});
