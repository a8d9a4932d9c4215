import { DATABASE_NAME_PATTERN, LIMITS } from "../../../../core/base/limits.ts";
import { SETTINGS_DATABASE } from "../../../../core/base/settings.ts";
import { isUndoneName } from "../../../../core/base/names/undone_name.ts";
import { type GrantRule, looksEditable } from "../../../common/identity_provider.ts";
import { matches, type Principal, type UserGrant } from "../../../common/principal.ts";
import { claimOf, type Claims, databaseOf, isSocialGroup, isUsable, valuesOf } from "./claim_values.ts";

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
      const { prefix, claim, modules, template, isSingle } = rule;
      if (claim === undefined) return [{ database: prefix, right: "call", modules }];
      return tenantsOf(rule, claimOf(rule, claims)).map((tenant): UserGrant => (
        { database: databaseOf(rule, tenant), right: "call", modules, template, ...!isSingle && { tenant } }
      )).filter(({ database }) => this.#isSelectable(rule, database));
    });
  }

  /** Returns the reason why a call is not granted. It does not depend on which databases exist. */
  explain({ user }: Principal, module: string, database: string): string {
    const rules = this.#rules.filter((rule) =>
      rule.claim === undefined ? rule.prefix === database : this.#covers(rule, database)
    );
    if (rules[0] === undefined) {
      return this.#reserved.has(database) || isUndoneName(database)
        ? "no claim can select a template, a rollback copy or the settings database"
        : "no --jwks-grant or --jwks-database covers this database";
    }
    const granting = rules.filter(({ modules }) => modules.includes(module));
    if (granting.length === 0) {
      const option = rules[0].isSingle ? "--jwks-call" : "the --jwks-grant for this database";
      return `${option} does not list the module ${module}`;
    }
    const claims = typeof user === "object" && user !== null ? JSON.parse(user.claims) : {};
    return granting.map((rule) => `its "${rule.claim}" claim ${claimProblem(rule, claims, database)}`).join(
      ", and ",
    );
  }

  /** Returns a claim whose grant matches this database, if there is one. */
  claimFor(database: string): string | undefined {
    return this.#rules.find((rule) => rule.claim !== undefined && this.#covers(rule, database))?.claim;
  }

  #covers(rule: GrantRule, database: string): boolean {
    return matches(`${rule.prefix}*${rule.suffix}`, database) && this.#isSelectable(rule, database);
  }

  #isSelectable({ isSingle }: GrantRule, database: string): boolean {
    // Check the name, because a grant would treat an asterisk as a pattern.
    if (!DATABASE_NAME_PATTERN.test(database) || this.#reserved.has(database)) return false;
    // A rollback copy holds the data of a tenant with a shorter name.
    return isSingle === true || !isUndoneName(database);
  }
}

/** Returns the usable values of a claim. */
function tenantsOf(rule: GrantRule, value: unknown): string[] {
  const values = valuesOf(rule, value);
  if (values.length > valuesMaxOf(rule)) return [];
  const tenants = values.filter((each) => isUsable(rule, each)).map(String);
  return tenants.filter((tenant) => !isSocialGroup(rule.claim, tenant));
}

function valuesMaxOf({ filter }: GrantRule): number {
  return filter === undefined ? LIMITS.claimValuesMax : LIMITS.filteredClaimValuesMax;
}

/** Returns the reason why a rule's claim does not select a database that matches the rule. */
function claimProblem(rule: GrantRule, claims: Claims, database: string): string {
  const { prefix, claim = "", filter, suffix, isSingle } = rule;
  const value = claimOf(rule, claims);
  const fix = `use ${prefix}{${claim}|all}${suffix} in --jwks-grant`;
  if (value === undefined && claimOf({ ...rule, filter: "all" }, claims) !== undefined) {
    return `is a field of a URL-namespaced claim, which needs a filter; ${fix}`;
  }
  // A claim's name may contain "|", so a misspelled filter cannot be rejected at startup.
  if (value === undefined && filter === undefined && claim.includes("|")) {
    const ending = claim.slice(claim.indexOf("|"));
    return `is missing; if ${ending} is meant as a filter, use |all, |prefix:TEXT, |keys or |hash`;
  }
  if (value === undefined || value === null) {
    return looksEditable(claim) ? "is missing, or is a field that users can edit" : "is missing";
  }
  if (isSingle && Array.isArray(value)) {
    return "is an array, which needs --jwks-grant instead of --jwks-database";
  }
  const values = valuesOf(rule, value);
  if (values.length > valuesMaxOf(rule)) {
    return `has more than ${valuesMaxOf(rule)} values` +
      (filter === undefined ? `; to allow ${LIMITS.filteredClaimValuesMax}, ${fix}` : "");
  }
  const problem = `does not name "${database.slice(prefix.length, database.length - suffix.length)}"` +
    (filter === undefined ? "" : ` under the filter ${filter}`);
  if (!values.every((each) => isUsable(rule, each))) {
    const types = filter === "hash" ? "strings" : "strings or integers below 2^53";
    return `${problem}; values must be non-empty ${types}, and an object needs the keys filter`;
  }
  const names = tenantsOf(rule, value).map((tenant) => databaseOf(rule, tenant));
  const invalid = names.find((name) => !DATABASE_NAME_PATTERN.test(name));
  return invalid === undefined
    ? problem
    : `${problem}, and ${
      JSON.stringify(invalid)
    } is not a valid database name; see the prefix and hash filters of --jwks-grant`;
}
