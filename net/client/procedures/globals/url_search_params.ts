type Pairs = Iterable<readonly [string, string]>;

export class URLSearchParams {
  #pairs: [name: string, value: string][];
  /** Called after each change. */
  readonly #onChange: () => void;

  constructor(source: string | Pairs | { readonly [name: string]: string } = "", onChange = () => {}) {
    this.#onChange = onChange;
    this.#pairs = typeof source === "string" ? parse(source) : pairsOf(source);
  }

  get size(): number {
    return this.#pairs.length;
  }

  get(name: string): string | null {
    return this.#pairs.find(([each]) => each === name)?.[1] ?? null;
  }

  getAll(name: string): string[] {
    return this.#pairs.filter(([each]) => each === name).map(([, value]) => value);
  }

  has(name: string, value?: string): boolean {
    return this.#pairs.some(([each, its]) => each === name && (value === undefined || its === value));
  }

  append(name: string, value: string): void {
    this.#pairs.push([String(name), String(value)]);
    this.#onChange();
  }

  set(name: string, value: string): void {
    const at = this.#pairs.findIndex(([each]) => each === name);
    if (at === -1) return this.append(name, value);
    this.#pairs = this.#pairs.filter(([each], i) => each !== name || i === at);
    this.#pairs[at] = [name, String(value)];
    this.#onChange();
  }

  delete(name: string, value?: string): void {
    this.#pairs = this.#pairs.filter(([each, its]) =>
      each !== name || (value !== undefined && its !== value)
    );
    this.#onChange();
  }

  sort(): void {
    this.#pairs.sort(([left], [right]) => left < right ? -1 : left > right ? 1 : 0);
    this.#onChange();
  }

  forEach(use: (value: string, name: string, params: URLSearchParams) => void): void {
    for (const [name, value] of this.#pairs) use(value, name, this);
  }

  *entries(): IterableIterator<[string, string]> {
    for (const [name, value] of this.#pairs) yield [name, value];
  }

  *keys(): IterableIterator<string> {
    for (const [name] of this.#pairs) yield name;
  }

  *values(): IterableIterator<string> {
    for (const [, value] of this.#pairs) yield value;
  }

  [Symbol.iterator](): IterableIterator<[string, string]> {
    return this.entries();
  }

  toString(): string {
    return this.#pairs.map((pair) => pair.map(encode).join("=")).join("&");
  }
}

function pairsOf(source: Pairs | { readonly [name: string]: string }): [string, string][] {
  const pairs = Symbol.iterator in source ? [...source as Pairs] : Object.entries(source);
  return pairs.map(([name, value]) => [String(name), String(value)]);
}

function parse(text: string): [string, string][] {
  return text.replace(/^\?/, "").split("&").filter((part) => part !== "").map((part) => {
    const [, name = "", value = ""] = /^([^=]*)=?([^]*)$/.exec(part) ?? [];
    return [decode(name), decode(value)];
  });
}

function decode(text: string): string {
  const spaced = text.replaceAll("+", " ");
  try {
    return decodeURIComponent(spaced.replace(/%(?![\da-f]{2})/gi, "%25"));
  } catch {
    return spaced; // The percent-encoded bytes are not valid UTF-8.
  }
}

function encode(text: string): string {
  const escape = (character: string) => `%${character.charCodeAt(0).toString(16).toUpperCase()}`;
  return encodeURIComponent(text.toWellFormed()).replace(/[!'()~]/g, escape).replaceAll("%20", "+");
}
