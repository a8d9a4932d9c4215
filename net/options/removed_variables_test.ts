import { assertRejected, parse } from "../../tests/support/parsed_line.ts";
import { environmentName } from "./option_spec.ts";
import { REMOVED_OPTIONS } from "./removed_variables.ts";

Deno.test("a removed option fails as a flag, a variable and a config key", () => {
  for (const [name, { commands }] of REMOVED_OPTIONS) {
    for (const command of commands) {
      const line = command === "init" ? "init dir" : command;
      const variable = environmentName(name);
      assertRejected(new RegExp(`^Cannot use ${variable}: the option no longer exists; `), line, {
        [variable]: "false",
      });
      assertRejected(new RegExp(`unknown option '--${name}'`), `${line} --${name} value`);
      assertRejected(
        new RegExp(`^Unknown key "${name}"`),
        line,
        { WALRAFT_CONFIG: "c" },
        { c: JSON.stringify({ [name]: false }) },
      );
    }
  }
});

Deno.test("the error for a removed variable names its replacement", () => {
  assertRejected(/use --listen dqlite=HOST:PORT$/, "serve --data d", { WALRAFT_WIRE: "a:1" });
});

Deno.test("a node starts with the variables that Kubernetes sets for a service named walraft-wire", () => {
  parse("serve --data d", { WALRAFT_WIRE_PORT: "tcp://10.0.0.1:9001", WALRAFT_WIRE: "" });
});
