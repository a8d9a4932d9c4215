/**
 * The storage key for a list of node origins that the Content Security Policy has blocked. Each origin causes
 * only one reload, which prevents a reload loop if the origin stays blocked.
 */
const KEY = "walraft-blocked";
/**
 * A page younger than this can be reloaded immediately. It was probably opened during cluster bootstrap and
 * has no state worth keeping.
 */
const YOUNG_MS = 60_000;

/**
 * Reloads the page when a new node joins, because the Content Security Policy allows connections only to the
 * nodes that existed at page load. If the page was loaded recently and is idle, it reloads immediately.
 * Otherwise, it reloads on the next navigation.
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
