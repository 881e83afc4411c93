// The SQL editor: CodeMirror with completion from the catalog and the last error underlined.
import {
  acceptCompletion,
  autocompletion,
  closeBrackets,
  closeBracketsKeymap,
  closeCompletion,
  type CompletionSource,
} from "@codemirror/autocomplete";
import { defaultKeymap, history, historyKeymap } from "@codemirror/commands";
import { MariaSQL, sql } from "@codemirror/lang-sql";
import { bracketMatching, HighlightStyle, syntaxHighlighting } from "@codemirror/language";
import { Compartment, StateEffect, StateField } from "@codemirror/state";
import { Decoration, EditorView, keymap, lineNumbers, placeholder } from "@codemirror/view";
import { tags } from "@lezer/highlight";
import type { RefObject } from "preact";
import { useEffect, useLayoutEffect, useRef } from "preact/hooks";
import { t } from "../lib/i18n";
import { name } from "../lib/sql";
import { saveTabs, type Tab } from "./tabs";

type Catalog = Map<string, { name: string; type: string }[]>;
const language = new Compartment();
const setUnderline = StateEffect.define<[number, number]>();
const underline = StateField.define({
  create: () => Decoration.none,
  update(marks, { effects, docChanged }) {
    const effect = effects.find((each) => each.is(setUnderline));
    if (!effect) return docChanged ? Decoration.none : marks;
    const [from, to] = effect.value;
    return from < to ? Decoration.set(Decoration.mark({ class: "underlined" }).range(from, to)) : Decoration.none;
  },
  provide: (field) => EditorView.decorations.from(field),
});

// When Chromium itself replaces a coloured selection it adds a style attribute, which the Content-Security-Policy forbids.
const replaceSelection = EditorView.domEventHandlers({
  beforeinput(event, view) {
    if (event.inputType !== "insertText" || event.data === null || event.isComposing || document.getSelection()!.isCollapsed)
      return false;
    const { anchorNode, anchorOffset, focusNode, focusOffset } = document.getSelection()!;
    const ends = [view.posAtDOM(anchorNode!, anchorOffset), view.posAtDOM(focusNode!, focusOffset)];
    const { from, to } = view.state.selection.main.empty
      ? { from: Math.min(...ends), to: Math.max(...ends) }
      : view.state.selection.main;
    const insert = view.state.toText(event.data);
    view.dispatch({
      changes: { from, to, insert },
      selection: { anchor: from + insert.length },
      userEvent: "input.type",
      scrollIntoView: true,
    });
    return true;
  },
});

const colours = HighlightStyle.define([
  { tag: [tags.keyword, tags.typeName, tags.null, tags.bool], class: "keyword" },
  { tag: [tags.string, tags.number], class: "string" },
  { tag: tags.comment, class: "muted" },
]);

function completion(catalog: Catalog) {
  const option = (column: { name: string; type: string }) => ({
    label: column.name,
    detail: column.type,
    boost: 1,
    apply: /^[a-z_]\w*$/i.test(column.name) ? undefined : name(column.name),
  });
  // A column is offered without its table's name once the text mentions that table.
  const columns: CompletionSource = (context) => {
    const word = context.matchBefore(/[.\w]+/);
    if (word?.text.includes(".") || (!word && !context.explicit)) return null;
    const words = new Set(context.state.sliceDoc(Math.max(0, context.pos - 5000), context.pos + 5000).split(/[\s,;.`()]+/));
    const options = [...catalog].flatMap(([table, each]) => (words.has(table) ? each.map(option) : []));
    return { from: word?.from ?? context.pos, options, validFor: /^\w*$/ };
  };
  const schema = Object.fromEntries([...catalog].map(([table, each]) => [table.replaceAll(".", "\\."), each.map(option)]));
  return [sql({ dialect: MariaSQL, schema, upperCaseKeywords: true }), MariaSQL.language.data.of({ autocomplete: columns })];
}

export function Editor({
  tab,
  catalog,
  view,
  run,
}: {
  tab: Tab;
  catalog?: Catalog;
  view: RefObject<EditorView | null>;
  run(): void;
}) {
  const parent = useRef<HTMLDivElement>(null);
  const latestRun = useRef(run);
  latestRun.current = run;
  useLayoutEffect(() => {
    const editor = new EditorView({
      parent: parent.current!,
      doc: tab.text.peek(),
      extensions: [
        EditorView.cspNonce.of(document.querySelector<HTMLMetaElement>("meta[name=csp-nonce]")!.content),
        EditorView.contentAttributes.of({ "aria-label": t("SQL editor"), tabindex: "0" }),
        keymap.of([
          { key: "Mod-Enter", run: (view) => (closeCompletion(view), latestRun.current(), true) },
          { key: "Tab", run: acceptCompletion },
          ...closeBracketsKeymap,
          ...defaultKeymap,
          ...historyKeymap,
        ]),
        [
          lineNumbers(),
          history(),
          closeBrackets(),
          bracketMatching(),
          autocompletion({ icons: false }),
          syntaxHighlighting(colours),
        ],
        placeholder(t("Type SQL. Ctrl-Enter runs the selection, or everything.")),
        EditorView.lineWrapping,
        language.of(completion(new Map())),
        underline,
        replaceSelection,
        EditorView.updateListener.of((update) => {
          if (!update.docChanged) return;
          [tab.text.value, tab.underlined.value] = [update.state.doc.toString(), null];
          saveTabs();
        }),
      ],
    });
    view.current = editor;
    editor.focus();
    return () => editor.destroy();
  }, []);
  useEffect(() => void (catalog && view.current!.dispatch({ effects: language.reconfigure(completion(catalog)) })), [catalog]);

  const range = tab.underlined.value;
  useEffect(() => {
    const fits = range && range[0] < range[1] && range[1] <= view.current!.state.doc.length;
    view.current!.dispatch({
      effects: fits ? [setUnderline.of(range), EditorView.scrollIntoView(range[0])] : setUnderline.of([0, 0]),
    });
  }, [range]);
  return <div class="editor" ref={parent} />;
}
