// A virtual grid: only the visible rows are in the document, whatever the number of rows.
import { ArrowDown, ArrowUp, ArrowUpRight, type LucideIcon, PanelRightOpen } from "lucide-preact";
import type { ComponentChildren } from "preact";
import { useEffect, useId, useLayoutEffect, useRef, useState } from "preact/hooks";
import { useSize } from "../lib/hooks";
import { count as grouped, t } from "../lib/i18n";
import { classes, copy } from "./kit";
import { Value } from "./Value";

export interface GridColumn {
  name: string;
  type: string;
  numeric: boolean;
  binary: boolean;
  icon?: LucideIcon;
  sorted?: "ascending" | "descending";
}
export interface GridCell {
  value: string | null | undefined;
  fullBytes?: number;
  mark?: "edited" | "differs";
  hint?: string;
  link?: string;
}
export interface GridRow {
  cells: GridCell[];
  /** The text in the margin, if it is not the row's position. */
  label?: string;
  mark?: "added" | "removed" | "gone" | "refused";
  hint?: string;
}
export interface Position {
  row: number;
  column: number;
}

interface Props {
  label: string;
  columns: GridColumn[];
  count: number;
  row(index: number): GridRow | undefined;
  cursor: Position | null;
  setCursor(position: Position): void;
  onVisible?(first: number, last: number): void;
  onSort?(column: number): void;
  onOpenRow?(row: number): void;
  /** Enter, a double click or a typed character on a cell. */
  onActivate(position: Position, typed?: string): void;
  /** Returns true if it has handled the key. */
  onKey?(event: KeyboardEvent, position: Position): boolean;
  /** Ctrl-V on a cell. */
  onPaste?(position: Position, text: string): void;
  /** The user is about to follow a cell's link. */
  onFollow?(position: Position): void;
  /** The control that replaces the cell under the cursor. */
  editor?: ComponentChildren;
}

const ROW = matchMedia("(pointer: coarse)").matches ? 40 : 28;
const HEAD = 44;
const MARGIN = 76;
const CHARACTER = 7.8;
/** Browsers limit an element's height, so the scroll position of a taller grid is scaled. */
const HEIGHT_MAX = 16_000_000;
const px = (value: number) => `${value}px`;

function fittingWidth(column: GridColumn, index: number, rows: (GridRow | undefined)[]): number {
  const length = (text = "NULL") => text.slice(0, 60).replace(/[\u2e80-\uffef]/g, "xx").length + (column.binary ? 9 : 0);
  const longest = Math.max(
    ...rows.map((row) => length(row?.cells[index]?.value ?? undefined) + (row?.cells[index]?.link ? 3 : 0)),
  );
  const heading = Math.max(column.name.length + 4, Math.min(column.type.length, 20) * 0.85);
  const least = /char|text/.test(column.type) && rows.every((row) => row?.cells[index]?.value == null) ? 160 : 88;
  return Math.round(Math.min(360, Math.max(least, Math.max(longest, heading) * CHARACTER + 24)));
}

export function Grid(props: Props) {
  const { columns, count, cursor, setCursor, editor } = props;
  const [ref, { height }] = useSize<HTMLDivElement>();
  const id = useId();
  const [scrollTop, setScrollTop] = useState(0);
  const [resized, setResized] = useState<Record<string, number>>({});
  const fitted = useRef(new Map<string, number>());

  const view = Math.max(ROW, height - HEAD);
  const bodyHeight = Math.min(count * ROW, HEIGHT_MAX);
  const scale = count * ROW > HEIGHT_MAX ? (count * ROW - view) / (HEIGHT_MAX - view) : 1;
  const top = Math.max(0, Math.min(scrollTop * scale, count * ROW - view));
  const first = Math.max(0, Math.floor(top / ROW) - 4);
  const last = Math.min(count - 1, Math.ceil((top + view) / ROW) + 4);
  const rows = Array.from({ length: Math.max(0, last - first + 1) }, (_, index) => props.row(first + index));

  const widths = columns.map((column, index) => {
    const key = `${index} ${column.name}`;
    if (!fitted.current.has(key) && rows.some(Boolean)) fitted.current.set(key, fittingWidth(column, index, rows));
    return resized[key] ?? fitted.current.get(key) ?? fittingWidth(column, index, [undefined]);
  });
  const template = { gridTemplateColumns: [MARGIN, ...widths].map(px).join(" ") };

  useEffect(() => props.onVisible?.(first, last), [first, last, props.onVisible]);

  function scrollTo(offset: number) {
    ref.current!.scrollTop = offset / scale;
    setScrollTop(ref.current!.scrollTop);
  }

  // The same rows stay in view when a new row count changes the scale.
  const previousScale = useRef(scale);
  useLayoutEffect(() => {
    if (previousScale.current !== scale) scrollTo(scrollTop * previousScale.current);
    previousScale.current = scale;
  }, [scale]);

  useLayoutEffect(() => {
    if (!cursor) return;
    const element = ref.current!;
    const y = cursor.row * ROW;
    if (y < top) scrollTo(y);
    else if (y + ROW > top + view) scrollTo(y + ROW - view + scale);
    const left = widths.slice(0, cursor.column).reduce((sum, width) => sum + width, 0);
    element.scrollLeft = Math.min(
      left,
      Math.max(element.scrollLeft, left + widths[cursor.column] + MARGIN - element.clientWidth),
    );
  }, [cursor?.row, cursor?.column]);

  const wasEditing = useRef(false);
  useLayoutEffect(() => {
    if (wasEditing.current && !editor && document.activeElement === document.body) ref.current!.focus({ preventScroll: true });
    wasEditing.current = !!editor;
  });

  // The event goes to the selected text, which may be outside the focused grid.
  useLayoutEffect(() => {
    function paste(event: ClipboardEvent) {
      if (
        document.activeElement !== ref.current ||
        !cursor ||
        !props.onPaste ||
        !event.clipboardData?.types.includes("text/plain")
      )
        return;
      event.preventDefault();
      props.onPaste(cursor, event.clipboardData.getData("text/plain"));
    }
    document.addEventListener("paste", paste);
    return () => document.removeEventListener("paste", paste);
  });

  function onKeyDown(event: KeyboardEvent) {
    if (event.target !== ref.current || !count) return;
    const at = cursor ?? { row: Math.ceil(top / ROW), column: 0 };
    const command = event.ctrlKey || event.metaKey;
    const page = Math.floor(view / ROW);
    const moves: Record<string, [number, number]> = {
      ArrowUp: [-1, 0],
      ArrowDown: [1, 0],
      ArrowLeft: [0, -1],
      ArrowRight: [0, 1],
      PageUp: [-page, 0],
      PageDown: [page, 0],
      Home: command ? [-count, 0] : [0, -columns.length],
      End: command ? [count, 0] : [0, columns.length],
    };
    const clamp = (value: number, size: number) => Math.max(0, Math.min(size - 1, value));
    const cell = props.row(at.row)?.cells[at.column];
    if (props.onKey?.(event, at)) return event.preventDefault();
    if (event.key in moves && !event.altKey) {
      const [down, right] = cursor || command ? moves[event.key] : [0, 0];
      setCursor({ row: clamp(at.row + down, count), column: clamp(at.column + right, columns.length) });
    } else if (!cursor) return;
    else if (event.key === "Enter" && event.altKey && cell?.link) {
      props.onFollow?.(at);
      location.hash = cell.link;
    } else if ((event.key === "Enter" && !command) || event.key === "F2") props.onActivate(at);
    else if (event.key === " " && props.onOpenRow) props.onOpenRow(at.row);
    else if (command && event.key === "c" && cell) cell.fullBytes === undefined ? copy(cell.value ?? "") : props.onActivate(at);
    else if (event.key.length === 1 && !command && !event.altKey) props.onActivate(at, event.key);
    else return;
    event.preventDefault();
  }

  function resize(event: PointerEvent, index: number) {
    const handle = event.currentTarget as HTMLElement;
    const start = widths[index] - event.clientX;
    handle.setPointerCapture(event.pointerId);
    handle.onpointermove = (move) =>
      setResized((old) => ({ ...old, [`${index} ${columns[index].name}`]: Math.max(48, start + move.clientX) }));
    handle.onlostpointercapture = () => (handle.onpointermove = null);
  }

  const heading = (column: GridColumn, index: number) => {
    const Sign = column.sorted && (column.sorted === "ascending" ? ArrowUp : ArrowDown);
    const content = (
      <>
        <span class="column-name">
          {column.icon && <column.icon aria-hidden />}
          <span>{column.name}</span>
          {Sign && <Sign aria-hidden />}
        </span>
        <span class="column-type">{column.type}</span>
      </>
    );
    return (
      <div
        role="columnheader"
        class={classes(column.numeric && "number")}
        aria-sort={column.sorted}
        title={`${column.name} ${column.type}`}
      >
        {props.onSort ? <button onClick={() => props.onSort!(index)}>{content}</button> : <div>{content}</div>}
        <span class="resize" onPointerDown={(event) => resize(event, index)} />
      </div>
    );
  };

  const cellOf = (cell: GridCell | undefined, position: Position) => {
    const selected = cursor?.row === position.row && cursor.column === position.column;
    const column = columns[position.column];
    return (
      <div
        role="gridcell"
        id={selected ? id : undefined}
        aria-selected={selected}
        class={classes(column.numeric && "number", cell?.mark, cell?.link && "linked")}
        title={cell?.hint}
        onClick={() => selected || setCursor(position)}
        onDblClick={() => (selected && editor) || props.onActivate(position)}
      >
        {selected && editor ? (
          editor
        ) : cell ? (
          <Value value={cell.value} binary={column.binary} fullBytes={cell.fullBytes} />
        ) : (
          <span class="skeleton" />
        )}
        {cell?.link && !(selected && editor) && (
          <a
            href={cell.link}
            onClick={() => props.onFollow?.(position)}
            tabIndex={-1}
            aria-label={t("Open the referenced row")}
            title={t("Open the referenced row")}
          >
            <ArrowUpRight aria-hidden />
          </a>
        )}
      </div>
    );
  };

  return (
    <div
      ref={ref}
      class="grid"
      role="grid"
      tabIndex={0}
      aria-label={props.label}
      aria-rowcount={count + 1}
      aria-activedescendant={cursor && cursor.row >= first && cursor.row <= last ? id : undefined}
      onScroll={(event) => setScrollTop(event.currentTarget.scrollTop)}
      onKeyDown={onKeyDown}
    >
      <div class="grid-head" role="row" aria-rowindex={1} style={template}>
        <div role="columnheader" class="margin">
          <span class="unseen">{t("Row")}</span>
        </div>
        {columns.map(heading)}
      </div>
      <div class="grid-body" role="rowgroup" style={{ height: px(bodyHeight) }}>
        {rows.map((row, offset) => {
          const index = first + offset;
          const label = row?.label ?? grouped(index + 1);
          return (
            <div
              key={index}
              role="row"
              aria-rowindex={index + 2}
              class={classes("grid-row", row?.mark, cursor?.row === index && "current")}
              title={row?.hint}
              style={{
                ...template,
                height: px(ROW),
                lineHeight: px(ROW - 1),
                top: px(Math.round(top / scale + index * ROW - top)),
              }}
            >
              <div role="rowheader" class="margin">
                {props.onOpenRow && row ? (
                  <button tabIndex={-1} aria-label={t("Open row {row}", { row: label })} onClick={() => props.onOpenRow!(index)}>
                    <PanelRightOpen aria-hidden />
                    {label}
                  </button>
                ) : (
                  label
                )}
              </div>
              {columns.map((_, column) => cellOf(row?.cells[column], { row: index, column }))}
            </div>
          );
        })}
      </div>
    </div>
  );
}
