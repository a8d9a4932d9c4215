/** Parses the body of a MySQL trigger. */
import { LIMITS } from "../../../../../core/base/limits.ts";
import { syntaxFailure, tooLong, unsupported } from "../../failure.ts";
import { isNext } from "./clauses.ts";
import type { Token } from "./statement.ts";

type Tokens = readonly Token[];

export interface Branch {
  /** Undefined for ELSE. */
  readonly condition: Tokens | undefined;
  readonly steps: readonly Step[];
}

export type Step =
  | { readonly kind: "statement"; readonly tokens: Tokens }
  | { readonly kind: "if"; readonly branches: readonly Branch[] };

const MISSING = /^(?:DECLARE|CASE|WHILE|REPEAT|LOOP|LEAVE|CALL|RESIGNAL|FOLLOWS|PRECEDES)$/;

export function triggerBodyOf(tokens: Tokens): readonly Step[] {
  let at = 0;
  const expect = (...words: readonly string[]): void => {
    if (!isNext(tokens, at, ...words)) {
      throw syntaxFailure(
        `Expected ${words.join(" ")} in the trigger but found ${tokens[at]?.text ?? "its end"}`,
      );
    }
    at += words.length;
  };
  /** Reads up to a keyword, skipping CASE expressions. */
  const until = (keyword: string): Tokens => {
    const start = at;
    for (let cases = 0; at < tokens.length && (cases > 0 || tokens[at]!.word !== keyword); at += 1) {
      if (tokens[at]!.word === "CASE") cases += 1;
      else if (tokens[at]!.word === "END" && cases > 0) cases -= 1;
    }
    return tokens.slice(start, at);
  };
  const block = (depth: number): readonly Step[] => {
    if (depth > LIMITS.parserDepthMax) throw tooLong();
    const steps: Step[] = [];
    while (at < tokens.length && !/^(?:END|ELSE|ELSEIF)$/.test(tokens[at]!.word)) {
      for (const each of step(depth + 1)) steps.push(each);
      expect(";");
    }
    return steps;
  };
  const step = (depth: number): readonly Step[] => {
    const word = tokens[at]?.word ?? ";";
    if (MISSING.test(word)) throw unsupported(`${word} in a trigger`);
    if (word === ";") throw syntaxFailure("The trigger has an empty statement");
    if (word !== "BEGIN" && word !== "IF") return [{ kind: "statement", tokens: until(";") }];
    if (word === "BEGIN") {
      at += 1;
      const steps = block(depth);
      expect("END");
      return steps;
    }
    const branches: Branch[] = [];
    do {
      const condition = tokens[at++]!.word === "ELSE" ? undefined : until("THEN");
      if (condition !== undefined) expect("THEN");
      branches.push({ condition, steps: block(depth) });
    } while (branches.at(-1)!.condition !== undefined && /^ELSE(?:IF)?$/.test(tokens[at]?.word ?? ""));
    expect("END", "IF");
    return [{ kind: "if", branches }];
  };
  const steps = step(0);
  if (at < tokens.length) throw syntaxFailure(`Unexpected ${tokens[at]!.text} after the trigger body`);
  return steps;
}
