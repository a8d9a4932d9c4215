import { command, EXIT } from "./command.ts";

export const VERSION = command({
  name: "version",
  summary: "print the version",
  args: [],
  options: [],
  examples: ["walraft version"],
  endsWithReader: true,
  run(_, { output, version }) {
    output.stdout(`walraft ${version}\n`);
    return Promise.resolve(EXIT.ok);
  },
});
