import type { BodyParser } from "../../client/calls/attempt.ts";
import { encodeParameter } from "../../client/values/json_values.ts";

const START = '{"changes":[';
/** No string can contain this text, because its quotes are not escaped. No other array holds objects. */
const BETWEEN = '"},{"op":"';
const MARKED_REAL = /\{"real":(-?\d+)\.0\}/g;
/** A whole REAL that `markReals` does not mark. */
const HUGE_REAL = /\de\+\d+[,}]/;

/**
 * Turns a response's changes into the lines of `walraft changes --json` without decoding them, which would take
 * most of the command's time. The feed then yields a batch without changes. A response of any other form is parsed
 * as usual.
 */
export class ChangeLines implements BodyParser {
  /** The lines of the latest response. */
  text = "";

  /** @param body a result of `markReals` */
  parse(body: string): unknown {
    this.text = "";
    const end = body.lastIndexOf('"}],"');
    if (!body.startsWith(`${START}{"op":"`) || end < 0 || HUGE_REAL.test(body)) return JSON.parse(body);
    const response = JSON.parse(START + body.slice(end + '"}'.length));
    const { history } = response;
    const lineEnd = history === undefined ? '"}\n' : `@${history}","history":"${history}"}\n`;
    this.text = body.slice(START.length, end)
      .replace(MARKED_REAL, (_, digits) => JSON.stringify(encodeParameter({ real: Number(digits) }, "")))
      .replaceAll(BETWEEN, `${lineEnd}{"op":"`) + lineEnd;
    return response;
  }
}
