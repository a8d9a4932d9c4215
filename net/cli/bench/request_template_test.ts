import { match } from "node:assert/strict";
import { RequestTemplate } from "./request_template.ts";

Deno.test("RequestTemplate keeps the URL's prefix and the path's query string", () => {
  const parts = { url: "http://127.0.0.1:4001/proxy", path: "/db/query?level=none", body: ["[]"] };
  const request = new TextDecoder().decode(new RequestTemplate(parts).next());
  match(request, /^POST \/proxy\/db\/query\?level=none HTTP\/1\.1\r\n/);
});
