import { isCron, type ModuleTimers as Timers } from "../../core/sql/procedures/built_in/timers.ts";

/**
 * Returns a minimal module in the format that `walraft deploy` produces.
 * @param procedures source code for the members of an object literal. The functions in this code may call
 * `ask(sql, ...values)` and `walraftPrint(line)`. They receive the input and the caller.
 */
export function moduleText(procedures: string, reads: readonly string[] = [], timers: Timers = {}): string {
  const contract = Object.values(timers).some(isCron) ? 2 : 1;
  return `var own = {${procedures}};
    var ask = (sql, ...values) => {
      const answer = JSON.parse(walraftAsk(sql, JSON.stringify(values)));
      if (answer.error) throw Object.assign(new Error(answer.error.message), answer.error);
      return answer.rows ?? answer;
    };
    function walraft(name, input, caller) {
      const facts = { contract: ${contract}, procedures: Object.keys(own), ...${
        JSON.stringify({ reads, timers })
      } };
      if (name === "") return "=" + JSON.stringify(facts);
      try { return "=" + JSON.stringify(own[name](JSON.parse(input), caller && JSON.parse(caller)) ?? null); }
      catch ({ name, message, code, statement, stack }) { return "!" + JSON.stringify({ name, message, code, statement, stack }); }
    }`;
}

/** Returns the argument for `CALL modules.deploy(?)`. */
export function deployment(
  name: string,
  procedures: string,
  reads?: readonly string[],
  timers?: Timers,
): string {
  const code = moduleText(procedures, reads, timers);
  return JSON.stringify({ name, hash: code, code });
}
