/** Escapes control characters for a terminal. */

const CONTROL = /\p{Cc}/gu;

function toSign(control: string): string {
  const code = control.charCodeAt(0);
  return code < 0x20 ? String.fromCharCode(0x2400 + code) : code === 0x7f ? "\u2421" : "\ufffd";
}

/** Replaces control characters with visible symbols, so that data cannot move the cursor or change colors. */
export function visible(text: string): string {
  return text.replace(CONTROL, toSign);
}

/** Like `visible`, but keeps line feeds and tabs. */
export function visibleLines(text: string): string {
  return text.replace(CONTROL, (control) => control === "\n" || control === "\t" ? control : toSign(control));
}
