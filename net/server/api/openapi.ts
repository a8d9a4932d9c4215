import { z } from "zod";
import { ERROR_CODES, type ErrorCode } from "../../../core/base/errors.ts";
import { DATABASE_NAME_PATTERN, LIMITS } from "../../../core/base/limits.ts";
import { RESPONSE_SCHEMAS } from "./response_schemas.ts";
import { HTTP_STATUS } from "../../common/error_body.ts";
import { COMMON_ERRORS } from "./route_errors.ts";
import type { Need, Route } from "./route.ts";
import { ROUTES } from "./routes.ts";
import { Parameters, QUERY_SCHEMAS, REQUEST_SCHEMAS, StatementOrText } from "./schemas.ts";

type Json = null | boolean | number | string | readonly Json[] | { readonly [key: string]: Json };

const JSON_TYPE = "application/json";
const MSGPACK_TYPE = "application/msgpack";

/** Builds the OpenAPI 3.1 document from the route table and the request and response schemas. */
export function openApiDocument(version: string): { readonly [key: string]: Json } {
  const paths: Record<string, Record<string, Json>> = {};
  for (const route of ROUTES) {
    const path = paths[route.path] ??= {};
    path[route.method.toLowerCase()] = operation(route);
  }
  return {
    openapi: "3.1.0",
    info: {
      title: "walraft",
      version,
      description:
        "The HTTP API of walraft, a replicated SQLite database. To use MessagePack instead of JSON, " +
        "set `content-type` or `accept` to `application/msgpack`.",
    },
    paths,
    components: {
      schemas: componentSchemas(),
      securitySchemes: { token: { type: "http", scheme: "bearer" } },
    },
    security: [{ token: [] }, {}],
  };
}

function operation(route: Route): Json {
  return {
    operationId: route.id,
    summary: route.summary,
    ...(needsNoToken(route) ? { security: [] } : {}),
    ...(route.needs === "nothing" ? {} : { description: NEEDS[route.needs] }),
    parameters: parametersOf(route),
    ...requestBodyOf(route),
    responses: {
      [route.status]: {
        description: "Success",
        ...(hasIndexHeader(route) ? { headers: INDEX_HEADER } : {}),
        content: { ...responseContent(route), ...(route.mayStream ? { "text/event-stream": {} } : {}) },
      },
      ...(route.mayQueue
        ? {
          202: {
            description: "The write was queued (only with `queued`)",
            content: bothTypes("QueuedAnswer"),
          },
        }
        : {}),
      ...errorResponses(route),
    },
  };
}

function needsNoToken({ needs }: Route): boolean {
  return needs === "nothing" || needs === "link";
}

const NEEDS: Readonly<Record<Exclude<Need, "nothing">, string>> = {
  link: "Requires a valid download link. No token is needed.",
  token: "Requires any valid token.",
  monitor: "Requires a token with the `monitor` or `admin` role.",
  call: "Requires a token with `call` or `read` permission on the database.",
  read: "Requires a token with `read` permission on the database.",
  write:
    "Requires a token with `write` permission on the database. Schema changes require `schema` permission.",
  schema: "Requires a token with `schema` permission on the database.",
  admin: "Requires a token with the `admin` role.",
};

/** The largest member ID that a path accepts. */
const MEMBER_ID_MAX = 999_999_999_999_999;

const INDEX_HEADER = {
  "walraft-index": {
    description: "The Raft log index that the response reflects",
    schema: { type: "integer" },
  },
} as const;

function hasIndexHeader(route: Route): boolean {
  if (route.response === "application/vnd.sqlite3") return true;
  return Object.hasOwn(RESPONSE_SCHEMAS, route.response) &&
    Object.hasOwn(
      (RESPONSE_SCHEMAS as Record<string, { shape?: object }>)[route.response]?.shape ?? {},
      "index",
    );
}

function parametersOf(route: Route): Json[] {
  const parameters: Json[] = [];
  if (route.path.includes("{database}")) {
    parameters.push({
      name: "database",
      in: "path",
      required: true,
      schema: { type: "string", pattern: DATABASE_NAME_PATTERN.source },
    });
  }
  if (route.path.includes("{member}")) {
    parameters.push({
      name: "member",
      in: "path",
      required: true,
      schema: { type: "integer", minimum: 1, maximum: MEMBER_ID_MAX },
    });
  }
  if (route.path.includes("{token}")) {
    parameters.push({ name: "token", in: "path", required: true, schema: { type: "string" } });
  }
  for (const name of ["id", "consumer", "link", "module", "procedure"]) {
    if (!route.path.includes(`{${name}}`)) continue;
    parameters.push({ name, in: "path", required: true, schema: { type: "string" } });
  }
  if (route.query !== undefined) {
    const { properties } = z.toJSONSchema(QUERY_SCHEMAS[route.query], { io: "input" });
    for (const [name, schema] of Object.entries(properties ?? {})) {
      parameters.push({ name, in: "query", schema: schema as Json });
    }
  }
  if (route.mayStream) {
    const description = "For an event stream, the `id` of the last event received. No older result is sent";
    parameters.push({ name: "Last-Event-ID", in: "header", description, schema: { type: "integer" } });
  }
  if (route.idempotencyKey) {
    parameters.push({
      name: "Idempotency-Key",
      in: "header",
      ...(route.idempotencyKey === "asks" ? { required: true } : {}),
      description: route.idempotencyKey === "asks"
        ? "The idempotency key of the write to look up"
        : "Makes retries safe: a request with the same key and body returns the original response and writes nothing",
      schema: { type: "string", maxLength: 255 },
    });
  }
  return parameters;
}

function requestBodyOf(route: Route): { readonly requestBody?: Json } {
  if (route.takes === "file") {
    return { requestBody: { required: true, content: { "application/vnd.sqlite3": {} } } };
  }
  if (route.request === undefined) return {};
  const isRequired = route.request !== "CallInput";
  return { requestBody: { required: isRequired, content: bothTypes(route.request) } };
}

function responseContent(route: Route): Record<string, Json> {
  if (route.response.includes("/")) return { [route.response]: {} };
  if (route.response === "object") return { [JSON_TYPE]: { schema: { type: "object" } } };
  return bothTypes(route.response);
}

function bothTypes(schemaName: string): Record<string, Json> {
  const content = { schema: reference(schemaName) };
  return { [JSON_TYPE]: content, [MSGPACK_TYPE]: content };
}

/** Returns a route's error responses: one per HTTP status, listing its error codes. */
function errorResponses(route: Route): Record<string, Json> {
  if (route.needs === "nothing") return {};
  const byStatus = new Map<number, ErrorCode[]>();
  for (const code of new Set([...COMMON_ERRORS, ...route.errors])) {
    const status = HTTP_STATUS[code];
    byStatus.set(status, [...(byStatus.get(status) ?? []), code]);
  }
  const responses: Record<string, Json> = {};
  for (const [status, codes] of [...byStatus].sort(([a], [b]) => a - b)) {
    responses[status] = {
      description: codes.map((code) => `\`${code}\`: ${ERROR_CODES[code].meaning}`).join("\n\n"),
      content: bothTypes("Error"),
    };
  }
  return responses;
}

function reference(schemaName: string): { readonly $ref: string } {
  return { $ref: `#/components/schemas/${schemaName}` };
}

/**
 * Handwritten JSON schemas for SQL parameters. They cannot be generated, because `toSqlParameters` validates
 * parameters without a zod schema.
 */
const PARAMETERS = [
  { type: "array" as const, maxItems: LIMITS.parametersPerStatementMax, items: reference("Parameter") },
  { type: "object" as const, additionalProperties: reference("Parameter") },
];

function componentSchemas(): Record<string, Json> {
  const registry = z.registry<{ id: string }>();
  for (const [id, schema] of Object.entries({ ...REQUEST_SCHEMAS, ...RESPONSE_SCHEMAS })) {
    registry.add(schema, { id });
  }
  const { schemas } = z.toJSONSchema(registry, {
    io: "input",
    unrepresentable: "any",
    uri: (id) => `#/components/schemas/${id}`,
    override: ({ zodSchema, jsonSchema }) => {
      if (zodSchema === Parameters) jsonSchema.anyOf = PARAMETERS;
      if (zodSchema === StatementOrText) jsonSchema.anyOf = [{ type: "string" }, reference("Statement")];
    },
  });
  const clean: Record<string, Json> = {};
  for (const [id, schema] of Object.entries(schemas)) {
    const { $schema: _schema, $id: _id, ...rest } = schema;
    clean[id] = withoutEmptyBranches(rest as Json);
  }
  return clean;
}

/**
 * Removes `{}` members from unions. Such a member stands for a value that JSON Schema cannot describe. Only
 * msgpack and our own JSON parser produce these values.
 */
function withoutEmptyBranches(json: Json): Json {
  if (isList(json)) return json.map(withoutEmptyBranches);
  if (typeof json !== "object" || json === null) return json;
  const clean: Record<string, Json> = {};
  for (const [key, value] of Object.entries(json)) {
    const kept = key === "anyOf" && isList(value) ? value.filter((branch) => !isEmptyObject(branch)) : value;
    clean[key] = withoutEmptyBranches(kept);
  }
  return clean;
}

function isList(json: Json): json is readonly Json[] {
  return Array.isArray(json);
}

function isEmptyObject(json: Json): boolean {
  return typeof json === "object" && json !== null && Object.keys(json).length === 0;
}
