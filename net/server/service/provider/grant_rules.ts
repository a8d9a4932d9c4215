import { DATABASE_NAME_PATTERN, LIMITS } from "../../../../core/base/limits.ts";
import { SETTINGS_DATABASE } from "../../../../core/base/settings.ts";
import { isUndoneName } from "../../../../core/service/undone_name.ts";
import type { GrantRule } from "../../../common/identity_provider.ts";
import { matches, type Principal, type UserGrant } from "../../../common/principal.ts";

type Claims = Readonly<Record<string, unknown>>;

/** Derives an end user's grants from the token's claims, and explains why a grant is missing. */
export class GrantRules {
  readonly #rules: readonly GrantRule[];
  /** The shared databases and the templates, which no claim can select. */
  readonly #reserved = new Set([SETTINGS_DATABASE]);

  constructor(rules: readonly GrantRule[]) {
    this.#rules = rules;
    for (const { prefix, claim, template } of rules) {
      if (claim === undefined) this.#reserved.add(prefix);
      if (template !== undefined) this.#reserved.add(template.from);
    }
  }

  grantsOf(claims: Claims): UserGrant[] {
    return this.#rules.flatMap((rule): UserGrant[] => {
      const { prefix, claim, suffix, modules, template, isSingle } = rule;
      if (claim === undefined) return [{ database: prefix, right: "call", modules }];
      return valuesOf(rule, claims).values.map((tenant): UserGrant => (
        { database: prefix + tenant + suffix, right: "call", modules, template, ...!isSingle && { tenant } }
      )).filter(({ database }) => this.#isSelectable(rule, database));
    });
  }

  /** Returns the reason why a call is not granted. It does not depend on which databases exist. */
  explain({ user }: Principal, module: string, database: string): string {
    const rules = this.#rules.filter((rule) =>
      rule.claim === undefined
        ? rule.prefix === database
        : matches(`${rule.prefix}*${rule.suffix}`, database) && this.#isSelectable(rule, database)
    );
    if (rules[0] === undefined) return "no --jwks-grant or --jwks-database covers this database";
    const granting = rules.filter(({ modules }) => modules.includes(module));
    if (granting.length === 0) {
      const option = rules[0].isSingle ? "--jwks-call" : "the --jwks-grant for this database";
      return `${option} does not list the module ${module}`;
    }
    const claims = typeof user === "object" && user !== null ? JSON.parse(user.claims) : {};
    return granting.map((rule) => {
      const needed = database.slice(rule.prefix.length, database.length - rule.suffix.length);
      return `its "${rule.claim}" claim ${valuesOf(rule, claims).problem ?? `does not name "${needed}"`}`;
    }).join(", and ");
  }

  #isSelectable({ isSingle }: GrantRule, database: string): boolean {
    // Check the name, because a grant would treat an asterisk as a pattern.
    if (!DATABASE_NAME_PATTERN.test(database) || this.#reserved.has(database)) return false;
    // A rollback copy holds the data of a tenant with a shorter name.
    return isSingle === true || !isUndoneName(database);
  }
}

/** Returns the usable values of a rule's claim, or the reason why it has none. */
function valuesOf(
  { claim = "", isSingle }: GrantRule,
  claims: Claims,
): { values: string[]; problem?: string } {
  const none = (problem: string) => ({ values: [], problem });
  const value = claimOf(claims, claim);
  if (value === undefined || value === null) return none("is missing");
  if (isSingle && Array.isArray(value)) {
    return none("is an array, which needs --jwks-grant instead of --jwks-database");
  }
  const all = [value].flat();
  if (all.length > LIMITS.claimValuesMax) return none(`has more than ${LIMITS.claimValuesMax} values`);
  const usable = all.filter((each) =>
    (typeof each === "string" && each !== "") || Number.isSafeInteger(each)
  );
  return usable.length === 0 ? none("has no non-empty string or integer") : { values: usable.map(String) };
}

/** @param name a top-level claim, whose name may contain dots, or a path such as `app_metadata.team` */
function claimOf(claims: Claims, name: string): unknown {
  let value: unknown = claims;
  for (const part of Object.hasOwn(claims, name) ? [name] : name.split(".")) {
    if (typeof value !== "object" || value === null || !Object.hasOwn(value, part)) return undefined;
    value = (value as Claims)[part];
  }
  return value;
}
