import { deepEqual } from "node:assert/strict";
import { type Message, withMessage } from "./messages.ts";

Deno.test("withMessage() counts repeats and keeps the five newest messages", () => {
  const texts = ["a", "b", "b", "c", "d", "e", "f"];
  const shown = texts.reduce<readonly Message[]>(
    (before, text, id) => withMessage(before, { id, kind: "error", text }),
    [],
  );
  deepEqual(shown.map(({ text, times }) => `${text}${times}`), ["b2", "c1", "d1", "e1", "f1"]);
});
