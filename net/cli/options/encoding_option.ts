/** The `--encoding` option of the commands that read text files. */
import { UsageError } from "../../common/usage_error.ts";
import type { OptionSpec } from "../../options/option_spec.ts";

export const ENCODING = {
  kind: "text",
  name: "encoding",
  value: "NAME",
  defaultText: "utf-8, unless the file has a byte order mark",
  help: "character encoding, such as windows-1252",
} as const satisfies OptionSpec;

/** Throws UsageError if the encoding is unknown. */
export function checkEncoding(name: string | undefined): void {
  try {
    new TextDecoder(name);
  } catch (cause) {
    throw new UsageError(
      `Cannot use "${name}" for --encoding: specify an encoding such as utf-8, windows-1252 or utf-16le`,
      { cause },
    );
  }
}
