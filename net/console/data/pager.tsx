import type { ComponentChildren } from "preact";
import type { Loaded } from "../parts/use_loaded.ts";
import { type PageSteps, pageSteps, pageText } from "./page_steps.ts";
import type { PagePosition, RowCount, RowPage } from "./table_reader.ts";

interface PagerProps {
  readonly page: Loaded<RowPage>;
  readonly position: PagePosition;
  readonly count: RowCount | undefined;
  readonly hasKey: boolean;
  readonly pageRows: number;
  readonly onPosition: (position: PagePosition) => void;
  readonly onReload: () => void;
  readonly children: ComponentChildren;
}

const NAMES = {
  first: "First page",
  previous: "Previous page",
  next: "Next page",
  last: "Last page",
} as const;
const SIGNS = { first: "⇤", previous: "←", next: "→", last: "⇥" } as const;

/** The grid's footer, with pagination buttons, the row range and row actions. */
export function Pager({ onReload, children, ...props }: PagerProps) {
  const { page, position, count, hasKey, pageRows } = props;
  const facts = page.value && { page: page.value, position, count, hasKey, pageRows };
  const steps = facts && pageSteps(facts);
  const isOnlyPage = steps === undefined || Object.values(steps).every((to) => to === undefined);
  return (
    <footer class="pager">
      {isOnlyPage ? null : <StepButtons steps={steps} {...props} />}
      <span role="status">{page.isLoading ? "Loading…" : facts && pageText(facts)}</span>
      {children}
      <button type="button" onClick={onReload}>Reload</button>
    </footer>
  );
}

interface StepButtonsProps extends Pick<PagerProps, "page" | "onPosition"> {
  readonly steps: PageSteps;
}

function StepButtons({ steps, page, onPosition }: StepButtonsProps) {
  return (
    <div class="steps" role="group" aria-label="Pages">
      {(["first", "previous", "next", "last"] as const).map((name) => {
        const to = steps[name];
        return (
          <button
            key={name}
            type="button"
            aria-label={NAMES[name]}
            title={NAMES[name]}
            disabled={to === undefined || page.isLoading}
            data-repeatable
            onClick={() => to && onPosition(to)}
          >
            {SIGNS[name]}
          </button>
        );
      })}
    </div>
  );
}
