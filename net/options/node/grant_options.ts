/** Options for what an identity provider's users may call. */
import { BUILT_IN_PERMISSIONS } from "../../../core/sql_text/call_statement.ts";
import { DATABASE_NAME_PATTERN, LIMITS } from "../../../core/base/limits.ts";
import { SETTINGS_DATABASE } from "../../../core/base/settings.ts";
import {
  type ClaimFilter,
  EDITABLE_CLAIM,
  type GrantRule,
  HASH_LENGTH,
  looksEditable,
  type NamePattern,
} from "../../common/identity_provider.ts";
import { UsageError } from "../../common/usage_error.ts";
import type { OptionReader } from "../option_reader.ts";
import type { OptionSpec } from "../option_spec.ts";

export const GRANTS = [
  {
    kind: "text",
    name: "jwks-database",
    value: "NAME",
    help: "database in which end users may call procedures; may contain one claim, as in team-{org_id}",
  },
  {
    kind: "list",
    name: "jwks-call",
    value: "MODULE",
    help: "module that end users may call in --jwks-database; repeatable",
  },
  {
    kind: "list",
    name: "jwks-grant",
    value: "NAME=MODULE",
    help:
      "let end users call modules in a database, as in directory=people, or in each database that a claim " +
      "or array claim selects, as in team-{teams}=desk+chat; a claim may end in |all, |prefix:TEXT, |keys or " +
      "|hash; repeatable",
  },
  {
    kind: "list",
    name: "jwks-template",
    value: "NAME=SOURCE",
    help: "create a granted database from a template on first use, as in team-{teams}=template; repeatable",
  },
  {
    kind: "integer",
    name: "jwks-create-max",
    value: "COUNT",
    default: 1_000,
    min: 1,
    max: LIMITS.databaseCountMax,
    help: "stop creating databases when this many match the name in a --jwks-template",
  },
  {
    kind: "integer",
    name: "jwks-create-rate",
    value: "COUNT",
    default: 60,
    min: 1,
    max: LIMITS.databaseCountMax,
    help: "maximum number of databases that --jwks-template creates per minute in the cluster",
  },
] as const satisfies readonly OptionSpec[];

export function readRules(reader: OptionReader): GrantRule[] {
  const { jwksDatabase, jwksCall, jwksGrant } = reader.valuesOf(GRANTS);
  if ((jwksDatabase === undefined) !== (jwksCall.length === 0)) {
    throw new UsageError("Cannot use only one of --jwks-database and --jwks-call: specify both, or neither");
  }
  const rules = jwksGrant.map((text) => readGrant(text, reader.origin("jwks-grant")));
  if (jwksDatabase !== undefined) {
    const modules = jwksCall.map((name) => checkModule(name, reader.origin("jwks-call")));
    const origin = reader.origin("jwks-database");
    const pattern = readPattern(jwksDatabase, origin);
    if (pattern.filter !== undefined) throw unusable(jwksDatabase, origin, "a filter needs --jwks-grant");
    rules.push({ ...pattern, modules, isSingle: true });
  }
  for (const rule of rules) {
    const other = rules.find((each) => overlap(rule, each));
    if (other === undefined) continue;
    throw new UsageError(
      `Cannot grant both ${textOf(rule)} and ${
        textOf(other)
      }: different claim values could select the same ` +
        "database; use prefixes that do not overlap",
    );
  }
  return withTemplates(rules, reader);
}

function readGrant(text: string, origin: string): GrantRule {
  const [name, modules] = readPair(text, origin, "team-{teams}=desk+chat");
  const pattern = readPattern(name, origin);
  if (name === SETTINGS_DATABASE) throw unusable(text, origin, `${name} holds the cluster's settings`);
  if (pattern.prefix + pattern.suffix === "") {
    throw unusable(text, origin, `the claim could select any database; add a prefix, as in team-${name}`);
  }
  return { ...pattern, modules: modules.split("+").map((module) => checkModule(module, origin)) };
}

function withTemplates(rules: readonly GrantRule[], reader: OptionReader): GrantRule[] {
  const { jwksTemplate, jwksCreateMax: countMax, jwksCreateRate: perMinuteMax } = reader.valuesOf(GRANTS);
  const limit = reader.given.find(({ spec }) => spec.name.startsWith("jwks-create-"));
  if (limit !== undefined && jwksTemplate.length === 0) {
    throw new UsageError(`Cannot use ${limit.origin} without a template: specify --jwks-template`);
  }
  const [origin, granted] = [reader.origin("jwks-template"), rules.map(textOf)];
  const sources = new Map<string, string>();
  for (const text of jwksTemplate) {
    const [name, from] = readPair(text, origin, "team-{teams}=template");
    if (!name.includes("{") || !granted.includes(name)) {
      throw unusable(text, origin, `${name} must contain a claim and appear in a --jwks-grant`);
    }
    if (!DATABASE_NAME_PATTERN.test(from) || [SETTINGS_DATABASE, ...granted].includes(from)) {
      throw unusable(text, origin, "the template must be one of your databases that end users cannot call");
    }
    if (sources.has(name)) throw unusable(text, origin, `${name} already has a template; specify only one`);
    sources.set(name, from);
  }
  return rules.map((rule) => {
    const [{ prefix, suffix }, from] = [rule, sources.get(textOf(rule))];
    return from === undefined
      ? rule
      : { ...rule, template: { from, prefix, suffix, countMax, perMinuteMax } };
  });
}

/** Whether two different claim values could produce the same name. */
function overlap(a: NamePattern, b: NamePattern): boolean {
  if (a.claim === undefined || b.claim === undefined) return false;
  if (a.prefix === b.prefix && a.suffix === b.suffix) return conversionOf(a) !== conversionOf(b);
  return (a.prefix.startsWith(b.prefix) || b.prefix.startsWith(a.prefix)) &&
    (a.suffix.endsWith(b.suffix) || b.suffix.endsWith(a.suffix));
}

/** Returns the pattern's filter if it changes values. */
function conversionOf({ filter }: NamePattern): ClaimFilter | undefined {
  return filter === "all" || filter === "keys" ? undefined : filter;
}

function textOf({ prefix, claim, filter, suffix }: NamePattern): string {
  return claim === undefined ? prefix : `${prefix}{${claim}${filter ? `|${filter}` : ""}}${suffix}`;
}

function readPair(text: string, origin: string, example: string): [string, string] {
  const at = text.lastIndexOf("=");
  if (at < 0) throw unusable(text, origin, `it must have the form ${example}`);
  return [text.slice(0, at), text.slice(at + 1)];
}

function unusable(text: string, origin: string, reason: string): UsageError {
  return new UsageError(`Cannot use "${text}" for ${origin}: ${reason}`);
}

function readPattern(text: string, origin: string): NamePattern {
  const [, prefix = text, selector, suffix = ""] = /^([^{}]*)\{([^{}]+)\}([^{}]*)$/.exec(text) ?? [];
  if (!DATABASE_NAME_PATTERN.test(selector === undefined ? text : `${prefix}a${suffix}`)) {
    throw new UsageError(
      `Cannot use "${text}" for ${origin}: it must be a database name with at most one claim, such as team-{org_id}`,
    );
  }
  if (selector === undefined) return { prefix, claim: undefined, suffix };
  const [claim = "", filter, extra] = selector.split(/\|(?=(?:all|keys|hash|prefix)(?:$|[|:]))/);
  if (filter !== undefined && (claim === "" || extra !== undefined || !isFilter(filter))) {
    throw unusable(text, origin, "a claim may have one filter: |all, |prefix:TEXT, |keys or |hash");
  }
  if (filter === "hash" && !DATABASE_NAME_PATTERN.test(prefix + "0".repeat(HASH_LENGTH) + suffix)) {
    throw unusable(text, origin, `the hash takes ${HASH_LENGTH} characters; shorten the rest of the name`);
  }
  // A namespaced claim without a filter may be in safe use already, so the node only warns about it.
  const isEditable = filter === undefined ? EDITABLE_CLAIM.test(claim) : looksEditable(claim);
  if (!isEditable) return { prefix, claim, ...filter && { filter }, suffix };
  throw new UsageError(
    `Cannot use the claim "${claim}" in ${origin}: users can often edit it, which would let them choose any ` +
      "database; use a claim that only the provider or an administrator sets, such as an organization ID",
  );
}

function isFilter(text: string): text is ClaimFilter {
  return /^(all|keys|hash|prefix:.+)$/.test(text);
}

function checkModule(name: string, origin: string): string {
  if (/^[A-Za-z_]\w*$/.test(name) && !BUILT_IN_PERMISSIONS.has(name)) return name;
  throw new UsageError(
    `Cannot use "${name}" for ${origin}: it must name one of your own modules, not a pattern or a built-in module`,
  );
}
