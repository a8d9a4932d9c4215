import type { ComponentChildren } from "preact";
import { useEffect, useRef } from "preact/hooks";
import { type Place, toHash, type ViewName } from "../place.ts";

interface TopBarProps {
  readonly views: readonly ViewName[];
  readonly titles: Readonly<Record<ViewName, string>>;
  readonly place: Place;
  readonly database: string | undefined;
  /** Signs out. Undefined if the cluster does not require a token. */
  readonly onLeave: (() => void) | undefined;
  readonly children: ComponentChildren;
}

export function TopBar({ views, titles, place, database, onLeave, children }: TopBarProps) {
  const links = useRef<HTMLElement>(null);
  useEffect(() => {
    // In a narrow window, the current view's link may be scrolled out of sight.
    links.current?.querySelector("[aria-current]")?.scrollIntoView({ block: "nearest", inline: "nearest" });
  }, [place.view]);
  return (
    <header class="top">
      <span class="brand">walraft</span>
      <nav ref={links} aria-label="Views">
        {views.map((view) => (
          <a
            key={view}
            href={toHash({ view, database, rest: [] })}
            aria-current={view === place.view ? "page" : undefined}
          >
            {titles[view]}
          </a>
        ))}
      </nav>
      <div class="choose">{children}</div>
      {onLeave === undefined
        ? null
        : (
          <button type="button" class="bare leave" title="Forget the token" onClick={onLeave}>
            Sign out
          </button>
        )}
    </header>
  );
}
