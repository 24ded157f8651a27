import {
  acceptCompletion,
  autocompletion,
  type CompletionContext,
  closeCompletion,
} from "@codemirror/autocomplete";
import { defaultKeymap, history, historyKeymap } from "@codemirror/commands";
import { bracketMatching } from "@codemirror/language";
import { StateEffect, StateField } from "@codemirror/state";
import {
  Decoration,
  type DecorationSet,
  EditorView,
  highlightSpecialChars,
  keymap,
  lineNumbers,
  placeholder,
} from "@codemirror/view";
import { suggest, type Vocabulary } from "./completion.ts";
import { cypher } from "./cypher-language.ts";

export interface EditorHost {
  run(): void;
  vocabulary(): Vocabulary;
  /** Earlier statements, newest first. */
  history(): readonly string[];
}

const setErrorMark = StateEffect.define<DecorationSet>();
const errorMark = StateField.define<DecorationSet>({
  create: () => Decoration.none,
  update: (marks, { effects, docChanged }) =>
    effects.find((effect) => effect.is(setErrorMark))?.value ??
    (docChanged ? Decoration.none : marks),
  provide: (field) => EditorView.decorations.from(field),
});

const THEME = EditorView.theme({
  "&": { maxHeight: "32vh", fontSize: "13px" },
  "&.cm-focused": { outline: "none" },
  ".cm-scroller": { fontFamily: "var(--mono)", lineHeight: "20px" },
  ".cm-content": { padding: "12px 0", minHeight: "84px", caretColor: "var(--text)" },
  ".cm-gutters": { background: "none", border: "none", color: "var(--muted)" },
  ".cm-lineNumbers .cm-gutterElement": { minWidth: "34px", paddingRight: "8px" },
  ".cm-placeholder": { color: "var(--muted)" },
  "&.cm-focused .cm-matchingBracket": { background: "var(--accent-soft)" },
  ".error": {
    background: "var(--bad-soft)",
    textDecoration: "underline wavy var(--bad)",
    textUnderlineOffset: "3px",
  },
  ".cm-tooltip": {
    background: "var(--surface)",
    border: "1px solid var(--line-strong)",
    borderRadius: "6px",
    boxShadow: "var(--shadow)",
    overflow: "hidden",
  },
  ".cm-tooltip.cm-tooltip-autocomplete > ul": { fontFamily: "var(--mono)", maxHeight: "16em" },
  ".cm-tooltip.cm-tooltip-autocomplete > ul > li": { padding: "4px 10px" },
  ".cm-tooltip.cm-tooltip-autocomplete > ul > li[aria-selected]": {
    background: "var(--accent-soft)",
    color: "inherit",
  },
  ".cm-completionMatchedText": { textDecoration: "none", fontWeight: "700" },
  ".cm-completionDetail": {
    float: "right",
    marginLeft: "24px",
    font: "12px var(--sans)",
    color: "var(--muted)",
  },
});

/**
 * Types over a selection. Left to itself, Chromium copies the selection's colour into an inline
 * style, which violates the content security policy.
 */
function replaceSelection({ inputType, data }: InputEvent, view: EditorView): boolean {
  if (inputType !== "insertText" || data === null || view.state.selection.main.empty) return false;
  view.dispatch(view.state.replaceSelection(data), { userEvent: "input.type" });
  return true;
}

/** The Cypher editor. Tab accepts a completion, and otherwise moves the focus. */
export class Editor {
  readonly #view: EditorView;
  /** While the user steps through the history: their own text, then the earlier statements. */
  #recalled: readonly string[] = [];
  #recalledFrom: readonly string[] | undefined;

  constructor(element: HTMLElement, host: EditorHost) {
    const complete = ({ state, pos, explicit }: CompletionContext) => {
      const found = suggest(state.sliceDoc(0, pos), host.vocabulary(), explicit);
      return found ? { from: pos - found.typed, options: found.options } : null;
    };
    const run = (view: EditorView) => {
      closeCompletion(view);
      host.run();
      return true;
    };
    // In a document, CodeMirror adds a <style> element, which the content security policy forbids.
    // In a shadow root it uses a constructed style sheet.
    const root = element.attachShadow({ mode: "open" });
    this.#view = new EditorView({
      root,
      parent: root,
      extensions: [
        keymap.of([
          { key: "Mod-Enter", run },
          { key: "Mod-ArrowUp", run: () => this.#recall(host.history(), 1) },
          { key: "Mod-ArrowDown", run: () => this.#recall(host.history(), -1) },
          { key: "Tab", run: acceptCompletion },
          ...defaultKeymap,
          ...historyKeymap,
        ]),
        // Nothing is preselected, so Enter after a complete word starts a new line.
        autocompletion({ override: [complete], icons: false, selectOnOpen: false }),
        history(),
        lineNumbers(),
        highlightSpecialChars({ addSpecialChars: /\p{Bidi_Control}/u }),
        bracketMatching(),
        placeholder("MATCH (n) RETURN n LIMIT 25"),
        EditorView.lineWrapping,
        EditorView.contentAttributes.of({ "aria-label": "Cypher statement" }),
        EditorView.domEventHandlers({ beforeinput: replaceSelection }),
        cypher,
        errorMark,
        THEME,
      ],
    });
  }

  get text(): string {
    return this.#view.state.doc.toString();
  }

  set text(insert: string) {
    this.#view.dispatch({ changes: { from: 0, to: this.#view.state.doc.length, insert } });
  }

  focus(): void {
    this.#view.focus();
  }

  /** Underlines the token at `offset` until the next edit, and moves the cursor there. */
  markError(offset: number): void {
    const { text } = this;
    const from = Math.max(0, Math.min(offset, text.trimEnd().length - 1));
    const to = from + (/^(?:[\p{L}\d_]+|.)/su.exec(text.slice(from))?.[0].length ?? 0);
    if (to === from) return;
    const marks = Decoration.set(Decoration.mark({ class: "error" }).range(from, to));
    this.#view.dispatch({
      effects: setErrorMark.of(marks),
      selection: { anchor: from },
      scrollIntoView: true,
    });
  }

  /** Shows the next older or newer statement. An edit or a run starts again at the newest. */
  #recall(statements: readonly string[], step: 1 | -1): boolean {
    const { text } = this;
    if (statements !== this.#recalledFrom || !this.#recalled.includes(text))
      this.#recalled = [text, ...statements.filter((one) => one.trim() !== text.trim())];
    this.#recalledFrom = statements;
    const next = this.#recalled[this.#recalled.indexOf(text) + step];
    if (next === undefined) return false;
    this.text = next;
    this.#view.dispatch({ selection: { anchor: this.text.length }, scrollIntoView: true });
    return true;
  }

  destroy(): void {
    this.#view.destroy();
  }
}
