/** Keeps the meaning of a view or trigger when a client with other settings causes a new translation. */
import { settingOf } from "../setting_effects.ts";
import type { ServerFacts } from "../sql_writer.ts";
import { DEFAULTS } from "../system_variables.ts";

const VARIABLES = ["collation_connection", "div_precision_increment"] as const;
const MODES = /HIGH_NOT_PRECEDENCE|NO_AUTO_VALUE_ON_ZERO|NO_UNSIGNED_SUBTRACTION/gi;

type Variables = Pick<ServerFacts, "variable">;
export type DefinitionSettings = Readonly<Record<string, string | number | undefined>>;

/** Returns the client's settings that change a definition's meaning, or undefined if it has the defaults. */
export function definitionSettingsOf(client: Variables): DefinitionSettings | undefined {
  const entries = [
    ...VARIABLES.map((name) => [name, settingOf(client, name)] as const),
    ["sql_mode", String(client.variable("sql_mode")).match(MODES)?.join()] as const,
  ].filter(([, value]) => value !== undefined);
  return entries.length === 0 ? undefined : Object.fromEntries(entries);
}

/** Returns a variable's value for translating recorded MySQL text, in which `||` always means OR. */
export function variableWith(
  settings: DefinitionSettings | undefined,
  client: Variables,
  name: string,
): string | number | undefined {
  if (VARIABLES.some((each) => each === name)) return settings?.[name] ?? DEFAULTS[name];
  if (name === "walraft_dialect") return DEFAULTS[name];
  const value = client.variable(name);
  if (name !== "sql_mode") return value;
  return `${String(value).replace(MODES, "").replace(/PIPES_AS_CONCAT/i, "")},${settings?.[name] ?? ""}`;
}
