import assert from "node:assert/strict";
import { generateKeyPairSync } from "node:crypto";
import { assertRejected, options } from "../../tests/support/parsed_line.ts";
import { readKeys } from "../server/access/signed_tokens.ts";
import { STATUS } from "../cli/admin/status.ts";
import { SERVE } from "../cli/node/serve.ts";

const SECRET = `${"k".repeat(43)}=`;
const serve = (option: string, f: string) => options(SERVE, `serve --data d ${option} f`, {}, { f });

Deno.test("a comment is never a token, a cluster secret or an archive key", () => {
  for (
    const comment of ["#production", "\ufeff#a", " \t#a", "# für später", "#", `#${SECRET}`, "#a\n#b\n#c"]
  ) {
    for (const end of ["\n", "\r\n", "\r"]) {
      for (const f of [comment + end + SECRET, SECRET + end + comment + end]) {
        assert.deepEqual(serve("--token-file", f).tokenFile?.tokens, [SECRET]);
        assert.equal(options(STATUS, "status --token-file f", {}, { f }).token, SECRET);
        assert.deepEqual(serve("--cluster-secret-file", f).clusterSecrets, [SECRET]);
        const { clusterSecrets } = options(SERVE, "serve --data d", { WALRAFT_CLUSTER_SECRET: f });
        assert.deepEqual(clusterSecrets, [SECRET]);
        serve("--archive s3://bucket/p --archive-key-file", f);
      }
    }
  }
  assert.deepEqual(serve("--cluster-secret-file", `${SECRET} # since May`).clusterSecrets, [SECRET]);
});

Deno.test("a file's only word is its secret, and a file of comments is rejected", () => {
  for (const secret of [`#${SECRET}`, `a#${SECRET}`]) {
    assert.equal(serve("--token-file", `\n${secret}\r\n`).token, secret);
    assert.deepEqual(serve("--cluster-secret-file", `${secret}\n`).clusterSecrets, [secret]);
  }
  for (const option of ["--token-file", "--cluster-secret-file"]) {
    for (const f of ["# to do", `#${SECRET}\n#b`]) {
      assertRejected(/comment/, `serve --data d ${option} f`, {}, { f });
    }
  }
});

Deno.test("a JWT key that is commented out is not used", () => {
  const { publicKey } = generateKeyPairSync("ed25519");
  const pem = String(publicKey.export({ format: "pem", type: "spki" }));
  assert.equal(readKeys(pem.replace(/^(?=.)/gm, " # ") + pem).length, 1);
  assert.throws(() => readKeys(`#${pem}${pem}`), /start its lines with #/);
  assert.equal(readKeys(`\ufeff# current\r\n${publicKey.export({ format: "jwk" }).x}\r\n`).length, 1);
});
