import {
  acceptCompletion,
  autocompletion,
  closeBrackets,
  closeBracketsKeymap,
  completionKeymap,
} from "@codemirror/autocomplete";
import { defaultKeymap, history, historyKeymap, toggleComment } from "@codemirror/commands";
import { sql } from "@codemirror/lang-sql";
import { bracketMatching } from "@codemirror/language";
import { Compartment, type Extension } from "@codemirror/state";
import {
  Decoration,
  type DecorationSet,
  drawSelection,
  EditorView,
  keymap,
  lineNumbers,
  placeholder,
  ViewPlugin,
  type ViewUpdate,
} from "@codemirror/view";
import { editorStyle } from "./editor_style.ts";
import { statementAt, statementsIn } from "./script.ts";
import { SQLITE_DIALECT } from "./sqlite_dialect.ts";

/** Column names by table or view name. */
export type SqlNames = Readonly<Record<string, readonly string[]>>;

interface EditorCalls {
  readonly onChange: (text: string) => void;
  readonly onRun: (what: "current" | "all") => void;
}

const language = new Compartment();

function languageFor(names: SqlNames): Extension {
  return sql({ dialect: SQLITE_DIALECT, schema: names, upperCaseKeywords: true });
}

export function editorExtensions({ onChange, onRun }: EditorCalls): Extension {
  const run = (what: "current" | "all") => () => {
    onRun(what);
    return true;
  };
  return [
    editorStyle(document.body.dataset.nonce ?? ""),
    language.of(languageFor({})),
    history(),
    lineNumbers(),
    drawSelection(),
    bracketMatching(),
    closeBrackets(),
    autocompletion({ icons: false }),
    EditorView.lineWrapping,
    EditorView.contentAttributes.of({ "aria-label": "SQL" }),
    placeholder("SELECT …"),
    currentStatement,
    keymap.of([
      { key: "Mod-Enter", run: run("current") },
      { key: "Mod-Shift-Enter", run: run("all") },
      { key: "Mod-/", run: toggleComment },
      ...closeBracketsKeymap,
      ...completionKeymap,
      ...historyKeymap,
      ...defaultKeymap.filter(({ key }) => key !== "Mod-Enter"),
      // If no completion list is open, Tab moves the focus out of the editor, so keyboard users are not
      // trapped.
      { key: "Tab", run: acceptCompletion },
    ]),
    EditorView.updateListener.of((update) => {
      if (update.docChanged) onChange(update.state.doc.toString());
    }),
  ];
}

export function completeNames(view: EditorView, names: SqlNames): void {
  view.dispatch({ effects: language.reconfigure(languageFor(names)) });
}

/**
 * The current statement is highlighted only in scripts up to this length. Highlighting requires splitting the
 * script into statements on every keystroke, which is too slow for longer scripts.
 */
const MARKED_MAX = 100_000;
const mark = Decoration.line({ class: "cm-at-cursor" });

/** Highlights the statement at the cursor if the script has more than one. */
const currentStatement = ViewPlugin.fromClass(
  class {
    decorations: DecorationSet;

    constructor(view: EditorView) {
      this.decorations = markCurrent(view);
    }

    update(update: ViewUpdate): void {
      if (update.docChanged || update.selectionSet) this.decorations = markCurrent(update.view);
    }
  },
  { decorations: ({ decorations }) => decorations },
);

function markCurrent({ state }: EditorView): DecorationSet {
  if (state.doc.length > MARKED_MAX) return Decoration.none;
  const statements = statementsIn(state.doc.toString());
  const current = statementAt(statements, state.selection.main.head);
  if (statements.length < 2 || current === undefined) return Decoration.none;
  const first = state.doc.lineAt(current.start).number;
  const last = state.doc.lineAt(current.start + current.text.length).number;
  const lines = Array.from(
    { length: last - first + 1 },
    (_, i) => mark.range(state.doc.line(first + i).from),
  );
  return Decoration.set(lines);
}
