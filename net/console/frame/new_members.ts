/**
 * The storage key for origins that have already caused a reload. It prevents a reload loop if an origin is
 * never allowed.
 */
const KEY = "walraft-blocked";
/**
 * A page loaded less than this long ago was probably opened during cluster bootstrap and has no state worth
 * keeping.
 */
const YOUNG_MS = 60_000;

/**
 * Reloads the page when a new node joins, because the Content Security Policy allows only the nodes that
 * existed at load time. A recently loaded, idle page reloads immediately. Any other page reloads on the next
 * navigation.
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
