import { setDiagnostics } from "@codemirror/lint";
import { EditorView } from "@codemirror/view";
import { useEffect, useRef } from "preact/hooks";
import { completeNames, editorExtensions, type SqlNames } from "./editor_extensions.ts";

export interface TextMark {
  readonly position: number;
  readonly message: string;
}

interface SqlEditorProps {
  readonly text: string;
  readonly names: SqlNames | undefined;
  /** The error to underline, if any. */
  readonly mark: TextMark | undefined;
  readonly onChange: (text: string) => void;
  readonly onRun: (what: "current" | "all") => void;
  /** Receives the editor instance, so that the parent can set its text and read its selection. */
  readonly editor: { current: EditorView | null };
}

export function SqlEditor({ text, names, mark, editor, ...calls }: SqlEditorProps) {
  const place = useRef<HTMLDivElement>(null);
  // The editor is created only once, so it reads the latest callbacks from a ref.
  const latest = useRef(calls);
  latest.current = calls;
  useEffect(() => {
    const view = new EditorView({
      doc: text,
      extensions: editorExtensions({
        onChange: (text) => latest.current.onChange(text),
        onRun: (what) => latest.current.onRun(what),
      }),
      ...(place.current === null ? {} : { parent: place.current }),
    });
    editor.current = view;
    view.focus();
    return () => {
      editor.current = null;
      view.destroy();
    };
  }, []);
  useEffect(() => {
    if (editor.current !== null && names !== undefined) completeNames(editor.current, names);
  }, [names]);
  useEffect(() => {
    if (editor.current !== null) showMark(editor.current, mark);
  }, [mark]);
  return <div class="sql-editor" ref={place} />;
}

/** Underlines the word at the error position and scrolls it into view. */
function showMark(view: EditorView, mark: TextMark | undefined): void {
  if (mark === undefined) {
    view.dispatch(setDiagnostics(view.state, []));
    return;
  }
  const at = Math.min(mark.position, view.state.doc.length);
  const { from, to } = view.state.wordAt(at) ??
    { from: at === view.state.doc.length ? at - 1 : at, to: at + 1 };
  const diagnostic = {
    from: Math.max(0, from),
    to: Math.min(to, view.state.doc.length),
    severity: "error",
    message: mark.message,
  } as const;
  view.dispatch(setDiagnostics(view.state, [diagnostic]), {
    effects: EditorView.scrollIntoView(diagnostic.from),
  });
}
