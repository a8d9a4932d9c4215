/** Two presses of a key within this time count as one. This is the usual double-click interval. */
const DOUBLE_PRESS_MS = 500;
const MODIFIERS: ReadonlySet<string> = new Set(["Control", "Meta", "Shift", "Alt"]);

/**
 * Makes a double click, a double key press and a held key activate a control once. A write often finishes
 * between two clicks, so disabling its button is not enough. A button opts out with `data-repeatable`.
 */
export function ignoreRepeatedInput(): void {
  let previous: { readonly target: EventTarget | null; readonly atMs: number } | undefined;
  addEventListener("click", (event) => {
    if (event.detail > 1 && isGuardedButton(event.target)) ignore(event);
  }, { capture: true });
  addEventListener("pointerdown", () => previous = undefined, { capture: true });
  addEventListener("keydown", (event) => {
    if (MODIFIERS.has(event.key)) return;
    const { target, timeStamp: atMs } = event;
    const isDouble = previous?.target === target && atMs - previous.atMs < DOUBLE_PRESS_MS;
    previous = activates(event) ? { target, atMs } : undefined;
    if (previous !== undefined && (event.repeat || isDouble)) ignore(event);
  }, { capture: true });
}

function activates({ key, ctrlKey, metaKey, target }: KeyboardEvent): boolean {
  if (key === "Enter" && (ctrlKey || metaKey)) return true;
  return (key === "Enter" || key === " ") && isGuardedButton(target);
}

function isGuardedButton(target: EventTarget | null): boolean {
  return target instanceof Element && target.closest("button:not([data-repeatable])") !== null;
}

function ignore(event: Event): void {
  event.preventDefault();
  event.stopPropagation();
}
