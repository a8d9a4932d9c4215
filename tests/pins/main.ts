/** `deno task outdated` lists the outdated pins. It exits with 1 if one of them has no reason to stay. */
import { ECOSYSTEMS } from "./ecosystems.ts";
import { reportOf } from "./report.ts";

const REASONS: Readonly<Record<string, string>> = {
  "@aws-sdk/credential-providers@3.1204.0":
    "It has a release every working day, and Deno installs none that is less than a day old.",
  "@msgpack/msgpack@3.1.3": "Later versions change or reject values that nodes forward.",
  "@opentelemetry/api@1.9.1": "@opentelemetry/sdk-trace-node requires a version below 1.10.",
  "drizzle-orm@1.0.0-rc.6": "The adapter also supports the next major version.",
  "kysely@0.28.21": "The client tests cover the oldest supported version. The other tests use the latest.",
  "mysql-server@8.*": "The differential tests compare with the version that walraft reports.",
  "next@14.2.35": "The client also supports this version. Another test uses the latest.",
  "python@3.13": "libsql-client and libsql-experimental do not work with a later version.",
  "react@18.3.1": "Next.js 14 requires it.",
  "react-dom@18.3.1": "Next.js 14 requires it.",
  "typescript@7.0.2":
    "Version 7.1 looks for its binary only in node_modules, which Deno's cache does not have.",
};

const pins = Object.entries(ECOSYSTEMS).flatMap(([name, findPins]) => {
  console.error(`Checking ${name}`);
  return findPins();
});
const { kept, problems } = reportOf(pins, REASONS);
for (const line of [...kept, ...problems]) console.log(line);
Deno.exit(problems.length === 0 ? 0 : 1);
