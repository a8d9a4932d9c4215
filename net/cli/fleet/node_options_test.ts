import { doesNotMatch, equal, match } from "node:assert/strict";
import { assertRejected, options } from "../../../tests/support/parsed_line.ts";
import { sharedOptions } from "../../node/shared_options.ts";
import { SERVE } from "../node/serve.ts";
import { type ClusterOptions, optionDifference, versionDifference } from "./node_options.ts";

const SECRET = "admin-secret-0123456789";
const PROVIDER =
  `--token ${SECRET} --jwks-url https://login.example/keys --jwks-issuer me --jwks-audience one`;

function started(name: string, ...lines: string[]): ClusterOptions {
  const optionsOf = (line: string) =>
    sharedOptions(options(SERVE, `serve --data d ${line}`.trim()), undefined);
  return { name, nodes: lines.map((line) => ({ version: "1.0.0", options: optionsOf(line) })) };
}

Deno.test("a difference in authentication is reported with its option, and without a secret", () => {
  const grants = "--jwks-grant t-{teams}=m --jwks-grant u-{sub}=m";
  const base = `${PROVIDER} ${grants}`;
  const differenceTo = (...lines: string[]) => optionDifference(started("a", base), started("b", ...lines));
  equal(differenceTo(`${PROVIDER} --jwks-grant u-{sub}=m --jwks-grant t-{teams}=m`), undefined);
  match(differenceTo("")!, /differ in --token-file; --jwks-url/);
  match(differenceTo(base, `${base} --jwks-audience two`)!, /differ in --jwks-audience\./);
  match(differenceTo(`${base} --jwks-template t-{teams}=template`)!, /differ in --jwks-template\./);
  match(differenceTo(base.replace("=m", "=n"))!, /differ in --jwks-grant, --jwks-database or --jwks-call\./);
  doesNotMatch(JSON.stringify(started("a", base)), new RegExp(`${SECRET}|login`));
});

Deno.test("no node of the target may be older than a node of the source", () => {
  const running = (name: string, versions: string): ClusterOptions => (
    { name, nodes: versions.split(" ").map((version) => ({ version, options: {} })) }
  );
  const isRefused = (from: string, to: string) =>
    versionDifference(running("a", from), running("b", to)) !== undefined;
  equal(isRefused("0.9.0", "0.10.0"), false);
  equal(isRefused("0.7.0-dev.gb", "0.7.0-dev.ga"), false);
  equal(isRefused("0.7.0", "0.7.0-dev.ga"), true);
  equal(isRefused("0.7.0 0.8.0", "0.8.0 0.7.1"), true);
});

Deno.test("fleet and move reject an incomplete command line", () => {
  assertRejected(/Specify the cluster's name/, "fleet join");
  assertRejected(/as a cluster name/, "fleet init Big");
  assertRejected(/without a path/, "fleet init a --urls http://a/path");
  assertRejected(/Cannot use --json with fleet leave/, "fleet leave a --json");
  assertRejected(/without --nodes-stopped/, "fleet replace a");
  assertRejected(/--to CLUSTER/, "move shop");
});
