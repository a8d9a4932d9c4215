import { assert } from "../../core/base/assert.ts";

/** A deliberate bug, planted by replacing one passage in a copy of a source file. */
export interface SourceEdit {
  /** The path from the repository root. */
  readonly file: string;
  /** This text must occur exactly once in the file. */
  readonly find: string;
  readonly replace: string;
}

/** @throws AssertionError if the edit no longer applies */
export function editedSource(source: string, { file, find, replace }: SourceEdit): string {
  assert(
    source.split(find).length === 2,
    () => `Cannot plant a bug in ${file}: "${find}" must occur exactly once`,
  );
  return source.replace(find, () => replace);
}
