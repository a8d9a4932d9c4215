/** Checks that clients written against one OpenAPI document still work with another. */

// deno-lint-ignore no-explicit-any walraft/no-any -- documents are untyped JSON
export type Schema = any;

/**
 * A new request schema must accept everything that the old one did. A new response schema must keep every old
 * field.
 */
type Direction = "request" | "answer";

/** Lists the incompatible changes between the old document (`then`) and the new document (`now`), one per line. */
export function openapiLosses(then: Schema, now: Schema): string[] {
  const losses: string[] = [];
  const seen = new Set<string>();

  const compare = (where: string, direction: Direction, old: Schema, given: Schema): void => {
    const [before, after] = [resolve(then, old), resolve(now, given)];
    if (before === undefined) return;
    if (after === undefined) return void losses.push(`${where} is gone`);
    const key = `${direction} ${JSON.stringify(old)} ${JSON.stringify(given)}`;
    if (seen.has(key)) return;
    seen.add(key);
    compareValues(where, direction, before, after);
    for (const [name, schema] of Object.entries(before.properties ?? {})) {
      compare(`${where}.${name}`, direction, schema, after.properties?.[name]);
    }
    compare(`${where}[]`, direction, before.items, after.items ?? (before.items && after.prefixItems?.[0]));
    // Every alternative in the old schema must still be present in the new schema.
    for (const list of ["anyOf", "oneOf"]) {
      for (const each of before[list] ?? []) {
        const others = after.anyOf ?? after.oneOf ?? [after];
        if (others.some((other: Schema) => typeOf(then, each) === typeOf(now, other))) continue;
        if (direction === "request") losses.push(`${where} does not take ${JSON.stringify(each)}`);
      }
    }
  };

  const compareValues = (where: string, direction: Direction, before: Schema, after: Schema): void => {
    const isRequest = direction === "request";
    const alternatives = after.anyOf ?? after.oneOf;
    if (before.type !== undefined && alternatives === undefined && typeText(before) !== typeText(after)) {
      losses.push(`${where} was ${typeText(before)} and is ${typeText(after)}`);
    }
    if (!isRequest) return;
    for (const value of before.enum ?? []) {
      if (after.enum !== undefined && !after.enum.includes(value)) {
        losses.push(`${where} does not take ${value}`);
      }
    }
    for (const name of after.required ?? []) {
      if (!(before.required ?? []).includes(name)) losses.push(`${where} needs ${name}`);
    }
    for (const bound of ["maximum", "maxLength", "maxItems"]) {
      if ((after[bound] ?? Infinity) < (before[bound] ?? Infinity)) {
        losses.push(`${where}: ${bound} is lower`);
      }
    }
    for (const bound of ["minimum", "minLength", "minItems"]) {
      if ((after[bound] ?? -Infinity) > (before[bound] ?? -Infinity)) {
        losses.push(`${where}: ${bound} is higher`);
      }
    }
  };

  for (const [path, methods] of Object.entries<Schema>(then.paths)) {
    for (const [method, operation] of Object.entries<Schema>(methods)) {
      const where = `${method.toUpperCase()} ${path}`;
      const present = now.paths[path]?.[method];
      if (present === undefined) {
        losses.push(`${where} is gone`);
        continue;
      }
      if (method === "parameters") continue;
      compareParameters(where, then, operation, now, present, losses, compare);
      for (const [type, { schema }] of Object.entries<Schema>(operation.requestBody?.content ?? {})) {
        compare(`${where} ${type}`, "request", schema, present.requestBody?.content?.[type]?.schema);
      }
      for (const [status, response] of Object.entries<Schema>(operation.responses)) {
        for (const [type, { schema }] of Object.entries<Schema>(resolve(then, response).content ?? {})) {
          const content = resolve(now, present.responses[status])?.content;
          compare(`${where} ${status} ${type}`, "answer", schema, content?.[type]?.schema);
        }
      }
    }
  }
  return losses;
}

function compareParameters(
  where: string,
  then: Schema,
  operation: Schema,
  now: Schema,
  present: Schema,
  losses: string[],
  compare: (where: string, direction: Direction, old: Schema, given: Schema) => void,
): void {
  const before = (operation.parameters ?? []).map((each: Schema) => resolve(then, each));
  const after = (present.parameters ?? []).map((each: Schema) => resolve(now, each));
  for (const { name, schema } of before) {
    compare(`${where} ?${name}`, "request", schema, after.find((each: Schema) => each.name === name)?.schema);
  }
  for (const { name, required } of after) {
    const isNew = !before.some((each: Schema) => each.name === name && each.required);
    if (required && isNew) losses.push(`${where} needs ?${name}`);
  }
}

function resolve(document: Schema, schema: Schema): Schema {
  const path: string | undefined = schema?.$ref;
  if (path === undefined) return schema;
  return resolve(document, path.split("/").slice(1).reduce((found: Schema, key) => found[key], document));
}

const typeText = ({ type }: Schema): string => [type].flat().join(" or ");
const typeOf = (document: Schema, schema: Schema): string => typeText(resolve(document, schema));
