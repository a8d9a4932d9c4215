/** Rules for the handwritten pages of the manual. They do not apply to the generated reference. */
import type { Check } from "./checks.ts";
import type { RepositoryFiles } from "./repository_files.ts";

/** Matches 7 to 40 hexadecimal digits that include both a letter and a digit, except the name of a key type. */
const COMMIT_HASH = /\b(?!ed25519\b)(?=\d*[a-f])(?=[a-f]*\d)[\da-f]{7,40}\b/g;

const pagesOf = (files: RepositoryFiles): [path: string, text: string][] =>
  [...files].filter(([path]) => /^docs\/[^/]+\.md$/.test(path));

export const noCommitHashes: Check = (files) =>
  pagesOf(files).flatMap(([path, text]) =>
    [...text.matchAll(COMMIT_HASH)].map(([hash]) =>
      `${path}: ${hash} looks like a commit hash; name the release instead`
    )
  );
