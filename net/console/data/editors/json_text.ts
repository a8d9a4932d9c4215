/** Changes only the white space of JSON. Parsing it would round large numbers and reorder or drop keys. */

const TOKEN = /"(?:[^"\\]|\\.)*"|[{[]\s*[}\]]|[{}[\],:]|[^\s"{}[\],:]+/g;

export function jsonError(text: string): string | undefined {
  try {
    JSON.parse(text);
    return undefined;
  } catch (error) {
    return (error as SyntaxError).message;
  }
}

/** Whether a value is the text of a JSON object or array. */
export function isJsonDocument(value: unknown): value is string {
  return typeof value === "string" && /^\s*[{[]/.test(value) && jsonError(value) === undefined;
}

function tokensOf(json: string): string[] {
  return (json.match(TOKEN) ?? []).map((token) => token.startsWith('"') ? token : token.replace(/\s/g, ""));
}

export function compactJson(json: string): string {
  return tokensOf(json).join("");
}

export function indentJson(json: string): string {
  let depth = 0;
  const line = (change: number): string => `\n${"  ".repeat(depth += change)}`;
  return tokensOf(json).map((token) => {
    if (token === "{" || token === "[") return token + line(1);
    if (token === "}" || token === "]") return line(-1) + token;
    return token === "," ? token + line(0) : token === ":" ? ": " : token;
  }).join("");
}
