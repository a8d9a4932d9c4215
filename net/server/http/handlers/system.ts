import { openApiDocument } from "../../api/openapi.ts";
import type { Exchange } from "../exchange.ts";
import { type HttpResponse, JSON_HEADER, TEXT_HEADER } from "../http_message.ts";

const utf8 = new TextEncoder();

/** `GET /` */
export function root(exchange: Exchange): HttpResponse {
  return exchange.respond(200, {
    name: "walraft",
    version: exchange.deps.version,
    openapi: "/v1/openapi.json",
  });
}

/** `GET /livez` */
export function live(): HttpResponse {
  return { status: 200, headers: [TEXT_HEADER], body: ["ok\n"] };
}

/** `GET /readyz` */
export function ready(exchange: Exchange): HttpResponse {
  if (exchange.node.isReady()) return { status: 200, headers: [TEXT_HEADER], body: ["ready\n"] };
  const headers = [TEXT_HEADER, "retry-after: 1"];
  if (exchange.deps.isIsolated()) headers.push("walraft-isolated: true");
  return { status: 503, headers, body: ["not ready\n"] };
}

/** `GET /metrics` */
export async function metrics(exchange: Exchange): Promise<HttpResponse> {
  const { metrics } = exchange.deps;
  await metrics.checkCertificates();
  const all = [...await exchange.node.metrics(), ...await metrics.collect()];
  return {
    status: 200,
    headers: ["content-type: text/plain; version=0.0.4; charset=utf-8"],
    body: [utf8.encode(metrics.render(all))],
  };
}

let encodedDocument: { readonly version: string; readonly bytes: Uint8Array } | undefined;

/** `GET /v1/openapi.json`. The document is generated once and cached. */
export function openapi(exchange: Exchange): HttpResponse {
  const { version } = exchange.deps;
  if (encodedDocument?.version !== version) {
    encodedDocument = { version, bytes: utf8.encode(JSON.stringify(openApiDocument(version))) };
  }
  return { status: 200, headers: [JSON_HEADER], body: [encodedDocument.bytes] };
}
