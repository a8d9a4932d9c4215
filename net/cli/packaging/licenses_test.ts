import { deepEqual, equal, match, throws } from "node:assert/strict";
import { dirname } from "node:path";
import { type BundledPackage, inputsOf, packagesOf, withShortPaths } from "./bundled_packages.ts";
import { licensesOf } from "./licenses.ts";

const CACHE = "Zoë's cache/npm";
const PACKAGE = `${CACHE}/registry.example/path/@scope/a/1.0.0`;
const BUNDLE = `// own.ts\n// Not a file.\n// ${PACKAGE}/esm/a.js\nvar a = __esm({\n` +
  `  async "${PACKAGE.replace("ë", "\\xEB")}/esm/a.js"() {\n/* ${PACKAGE}/a.css */\n`;

/** Calls `body` with the packages in `BUNDLE`, given more fields of the manifest and more files. */
function withPackages(
  manifest: object,
  more: Readonly<Record<string, string>>,
  body: (packages: BundledPackage[]) => void,
): void {
  const directory = Deno.makeTempDirSync();
  const files = {
    "package.json": JSON.stringify({ name: "@scope/a", version: "1.0.0", ...manifest }),
    "esm/package.json": "{}",
    "esm/a.js": "// Copyright 2020 Ada\n// All rights reserved.\nrun(); // Copyright of something else",
    "a.css": "/* A comment. */",
    ...more,
  };
  try {
    Deno.writeTextFileSync(`${directory}/own.ts`, "");
    for (const [name, text] of Object.entries(files)) {
      Deno.mkdirSync(dirname(`${directory}/${PACKAGE}/${name}`), { recursive: true });
      Deno.writeTextFileSync(`${directory}/${PACKAGE}/${name}`, text);
    }
    body(packagesOf(inputsOf(BUNDLE, directory), `${directory}/${CACHE}`));
  } finally {
    Deno.removeSync(directory, { recursive: true });
  }
}

Deno.test("withShortPaths() removes the cache directory from each dependency's path", () => {
  withPackages({}, {}, (packages) => {
    deepEqual(packages.map(({ manifest, files }) => [manifest.name, files.length]), [["@scope/a", 2]]);
    equal(withShortPaths(BUNDLE, packages), BUNDLE.replace(/Zo.*@scope\/a\//g, "@scope/a@"));
  });
});

Deno.test("licensesOf() has walraft's license, and each package's license and notice files", () => {
  withPackages(
    { license: "Unusual" },
    { "License.md": "The terms.\n", "NOTICE": "A notice." },
    (packages) => {
      match(licensesOf(packages), /^=+\nwalraft\n=+\n\nMIT License\n/);
      match(licensesOf(packages), /\n@scope\/a 1\.0\.0, Unusual\n=+\n\nThe terms\.\n\nA notice\.\n$/);
    },
  );
});

Deno.test("licensesOf() uses the declared licenses of a package without a license file", () => {
  withPackages({ license: "(Apache-2.0 AND BSD-3-Clause)", author: { name: "Ada" } }, {}, (packages) => {
    const texts =
      /Author: Ada\n\n\/\/ Copyright 2020 Ada\n.*reserved\.\n\n +Apache License[^]*\nRedistribution and use/;
    match(licensesOf(packages), texts);
  });
});

Deno.test("licensesOf() fails if a package's license is unknown", () => {
  withPackages(
    {},
    {},
    (packages) => throws(() => licensesOf(packages), /@scope\/a 1\.0\.0: .* declares no license/),
  );
  withPackages({ license: "GPL-3.0" }, {}, (packages) => throws(() => licensesOf(packages), /GPL-3\.0\.txt/));
});
