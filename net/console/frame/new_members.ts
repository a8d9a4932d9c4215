/**
 * The storage key for the list of blocked origins that have already caused a reload. The list prevents a
 * reload loop if an origin is still blocked after the reload.
 */
const KEY = "walraft-blocked";
/**
 * A page loaded less than this long ago was probably opened during cluster bootstrap and has no state worth
 * keeping.
 */
const YOUNG_MS = 60_000;

/**
 * Reloads the page when a new node joins, because the Content Security Policy allows connections only to the
 * nodes that existed when the page was loaded. If the page is idle and was loaded recently, it reloads
 * immediately. Otherwise it reloads on the next navigation.
 */
export function followNewMembers(): void {
  let isOutdated = false;
  document.addEventListener("securitypolicyviolation", ({ effectiveDirective, blockedURI }) => {
    if (isOutdated || effectiveDirective !== "connect-src" || !URL.canParse(blockedURI)) return;
    const { origin } = new URL(blockedURI);
    const known = (sessionStorage.getItem(KEY) ?? "").split(" ");
    if (known.includes(origin)) return;
    sessionStorage.setItem(KEY, [...known, origin].join(" ").trim());
    isOutdated = true;
    if (performance.now() < YOUNG_MS && !isInUse()) location.reload();
  });
  addEventListener("hashchange", () => isOutdated && location.reload());
}

function isInUse(): boolean {
  return document.querySelector("dialog[open], :is(input, textarea, [contenteditable]):focus") !== null;
}
