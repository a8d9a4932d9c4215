/**
 * Lets modules of library versions 1 and 2 use `native_base64.ts`, by replacing their conversion loops while
 * they load. Code that does not match exactly runs as it is.
 */
import { type Script, ScriptError } from "./script_engine.ts";

const ALPHABET = `="ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/"`;
/** A comment in code, but a syntax error inside any string, so that a replacement cannot change data. */
const ONLY_IN_CODE = "/*'@\"@`@*/";

/** The minified code and its replacement. `@name` stands for an identifier or message that varies. */
const ENCODE = rule(
  `{let @text="";for(let @i=0;@i<@bytes.length;@i+=3){let @group=@bytes[@i]<<16|(@bytes[@i+1]??0)<<8|` +
    `(@bytes[@i+2]??0),@digits=[@group>>18,@group>>12&63,@group>>6&63,@group&63].map(@each=>@table[@each]);` +
    `@text+=@digits.slice(0,Math.min(4,@bytes.length-@i+1)).join("").padEnd(4,"=")}return @text}`,
  `{${ONLY_IN_CODE}return walraftToBase64(@bytes)}`,
  ALPHABET,
);
const DECODE = rule(
  `{let @digits=@text.replace(/={1,2}$/,"");if(@text.length%4!==0||/[^A-Za-z0-9+/]/.test(@digits))` +
    `throw new SyntaxError("@message");let @bytes=new Uint8Array(Math.floor(@digits.length*3/4)),@bits=0,@at=0;` +
    `for(let @i=0;@i<@digits.length;@i++)@bits=@bits<<6|@table.indexOf(@digits[@i]),` +
    `@i%4>0&&(@bytes[@at++]=@bits>>6-2*(@i%4)&255);return @bytes}`,
  // Version 1 passes any value, and `replace` rejects all but strings.
  `{${ONLY_IN_CODE}let @bytes=walraftFromBase64(@text.replace("",""));if(@bytes)return @bytes;throw new SyntaxError("@message")}`,
  ALPHABET,
);
const VALIDATE = rule(
  `==="base64"?@text.length%4===0&&@table.test(@text):`,
  // This text contains double quotes, so only the other kinds of string need a guard.
  `=="base64"?walraftIsBase64(@text)/*'@\`@*/:`,
  "=/^[A-Za-z0-9+/]*={0,2}$/",
);

/** The replacements keep the code's length, so its source map stays valid. */
export function loadWithNativeBase64(code: string, load: (code: string) => Script): Script {
  const faster = VALIDATE(DECODE(ENCODE(code)));
  try {
    return load(faster);
  } catch (error) {
    if (faster === code || !(error instanceof ScriptError) || !error.message.startsWith("SyntaxError")) {
      throw error;
    }
    return load(code);
  }
}

/** @param definition the code that must follow `@table` somewhere in the module */
function rule(original: string, replacement: string, definition: string): (code: string) => string {
  const escaped = original.replace(/[$()*+.?[\]^{|}]/g, "\\$&");
  const seen = new Set<string>();
  const source = escaped.replace(/@(\w+)/g, (_, name: string) => {
    if (seen.has(name)) return `\\k<${name}>`;
    seen.add(name);
    return `(?<${name}>[\\w$ ]{1,30})`;
  });
  const pattern = new RegExp(source, "g");
  return (code) => {
    let matches = 0;
    return code.replace(pattern, (found, ...rest) => {
      const names = rest.at(-1) as Record<string, string>;
      // A bundle has at most three copies of the library. The limit bounds the searches for definitions.
      if (++matches > 3 || !code.includes(names.table + definition)) return found;
      const replaced = replacement.replace(/@(\w+)/g, (_, name: string) => names[name]!);
      return replaced.length <= found.length ? replaced.padEnd(found.length) : found;
    });
  };
}
