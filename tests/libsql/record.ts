/** Prints a libSQL server's responses in the format of `recorded.json`. The argument is the server's URL, with a slash. */
import { responsesOf, TRANSPORTS } from "./transports.ts";

/** For each case, the transports that gave each response. */
const cases = new Map<string, Map<string, string[]>>();
for (const transport of TRANSPORTS) {
  for (const [name, responses] of Object.entries(await responsesOf(Deno.args[0]!, transport))) {
    const [groups, text] = [cases.get(name) ?? new Map(), JSON.stringify(responses)];
    cases.set(name, groups.set(text, [...groups.get(text) ?? [], transport]));
  }
}
const lines = [...cases].map(([name, groups]) =>
  `${JSON.stringify(name)}:{${[...groups].map(([text, transports]) => `"${transports}":${text}`)}}`
);
console.log(`{\n${lines.join(",\n")}\n}`);
