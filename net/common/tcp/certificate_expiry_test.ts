import { strictEqual } from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { CertificateAuthority } from "../../cli/certs/authority.ts";
import { expiryMs } from "./certificate_expiry.ts";

Deno.test("expiryMs() counts the certificate's issuers, but not a replaced CA", async () => {
  const root = await CertificateAuthority.create();
  const [middle, old] = [await root.sign("middle", [], 2), await root.sign("middle", [], 1)];
  const leaf = await (await CertificateAuthority.open(middle.certificate, middle.key)).sign("leaf", [], 365);
  const daysLeft = (intermediates: string, authorities: string): number => {
    const endMs = expiryMs(
      new X509Certificate(leaf.certificate),
      leaf.certificate + intermediates,
      authorities,
    );
    return Math.round((endMs - Date.now()) / 86_400_000);
  };
  strictEqual(daysLeft("", ""), 365);
  strictEqual(daysLeft(middle.certificate, root.certificate), 2);
  strictEqual(daysLeft("", root.certificate + middle.certificate), 2);
  strictEqual(daysLeft("", old.certificate + root.certificate), 365);
  strictEqual(daysLeft("", old.certificate), 1);
});
