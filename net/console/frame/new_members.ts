/** Origins for which the page was loaded again, so that one that can never be allowed does not do it for ever. */
const KEY = "walraft-blocked";
/** A page that is as young was opened while the cluster was being founded: nothing is lost with it. */
const YOUNG_MS = 60_000;

/**
 * The security policy names the members there were when the page was loaded, and the browser blocks calls to others. Then the page is
 * loaded again: at once while it is young and nobody types, else when somebody goes to another view.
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
