import { strictEqual, throws } from "node:assert/strict";
import { TestAuthority } from "../../../../tests/support/certificates.ts";
import { connect } from "../../mod.ts";
import { privateCa } from "./private_ca.ts";

Deno.test("the ca option is rejected where it cannot take effect", async () => {
  using authority = await TestAuthority.create();
  const [url, ca] = ["https://127.0.0.1:4001", authority.text];
  throws(() => connect(url, { ca: authority.file }), {
    code: "invalid_argument",
    message: /no PEM certificate/,
  });
  throws(() => connect("http://127.0.0.1:4001", { ca }), /does not use TLS/);
  throws(() => connect(url, { ca, fetch }), /the fetch option/);
  strictEqual(privateCa([new TextEncoder().encode(ca)], [url], false), privateCa(ca, [url], false));
});
