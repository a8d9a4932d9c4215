import { equal, match } from "node:assert/strict";
import { CertificateOwners } from "./certificate_owners.ts";

Deno.test("CertificateOwners decides which certificate can authenticate which member", () => {
  const owners = new CertificateOwners();
  equal(owners.problem("one", 1), undefined, "a node that knows no members yet");
  owners.update({
    members: [
      { id: 1, certificateName: "one" },
      { id: 2, certificateName: "two" },
      { id: 3 },
    ],
    // Member 2 is leaving, but participates until its removal commits.
    removedCertificates: ["gone", "two"],
  });
  const cases: readonly [string, number, RegExp | undefined][] = [
    ["one", 1, undefined],
    ["two", 2, undefined],
    ["two", 1, /two is the certificate of member 2, not 1/],
    ["two", 3, /two is the certificate of member 2, not 3/],
    ["new", 1, /member 1 has the certificate one, not new/],
    ["new", 3, undefined],
    ["new", 4, undefined],
    ["new", 0, undefined],
    ["one", 0, undefined],
    ["gone", 0, /the member with the certificate gone was removed/],
    ["gone", 3, /was removed/],
    ["gone", 5, /was removed/],
  ];
  for (const [name, peer, problem] of cases) {
    const found = owners.problem(name, peer);
    if (problem === undefined) equal(found, undefined, `${name} as ${peer}`);
    else match(found ?? "no problem", problem);
  }
});
