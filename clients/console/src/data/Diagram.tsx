// The tables of a database, joined by their foreign keys.
import dagre from "@dagrejs/dagre";
import { KeyRound, Link2, ListTree, ZoomIn, ZoomOut } from "lucide-preact";
import { useState } from "preact/hooks";
import { listColumns } from "../lib/catalog";
import { useLoad, useSize } from "../lib/hooks";
import { t } from "../lib/i18n";
import { revision } from "../lib/live";
import { href } from "../lib/route";
import { Await, Button, classes } from "../ui/kit";
import { loadForeignKeys, loadIndexes } from "./table";

const [WIDTH, HEAD, LINE] = [240, 34, 24];
const COLUMNS_MAX = 16;
const TABLES_MAX = 150;

async function layOut(db: string, current: string, signal: AbortSignal) {
  const [all, allKeys, allIndexes] = await Promise.all([
    listColumns(db, signal),
    loadForeignKeys(db, undefined, signal),
    loadIndexes(db, undefined, signal),
  ]);
  const indexesOf = (name: string) => allIndexes.filter((each) => each.table === name && each.name !== "PRIMARY");
  const inside = allKeys.filter((key) => key.parentDatabase === db && all.has(key.parent) && all.has(key.table));
  const near = new Set([
    current,
    ...inside.filter((key) => key.table === current || key.parent === current).flatMap((key) => [key.table, key.parent]),
  ]);
  const names = [...all.keys()].filter((name) => all.size <= TABLES_MAX || near.has(name));
  const keys = inside.filter((key) => names.includes(key.table) && names.includes(key.parent));
  const graph = new dagre.graphlib.Graph().setGraph({ rankdir: "LR", nodesep: 24, ranksep: 72, marginx: 32, marginy: 24 });
  const id = (name: string) => String(names.indexOf(name));
  const heightOf = (name: string) =>
    HEAD + LINE * (Math.min(all.get(name)!.length, COLUMNS_MAX + 1) + indexesOf(name).length) + 6;
  for (const key of keys.filter((each) => each.table !== each.parent)) {
    for (const name of [key.table, key.parent]) graph.setNode(id(name), { width: WIDTH, height: heightOf(name) });
    graph.setEdge(id(key.table), id(key.parent), {});
  }
  if (graph.nodeCount()) dagre.layout(graph);
  // Tables without a relation fill columns below the others.
  const bottoms = Array<number>(3).fill(graph.graph().height ?? 24);
  const boxes = names.map((name) => {
    const box = { name, columns: all.get(name)!, indexes: indexesOf(name) };
    if (graph.hasNode(id(name))) {
      const { x, y, height } = graph.node(id(name));
      return { ...box, left: x - WIDTH / 2, top: y - height / 2 };
    }
    const top = Math.min(...bottoms);
    const column = bottoms.indexOf(top);
    bottoms[column] += heightOf(name) + 24;
    return { ...box, left: 32 + column * (WIDTH + 40), top };
  });
  const anchor = (name: string, column: string) => {
    const box = boxes[names.indexOf(name)];
    return [
      box.left,
      box.top +
        HEAD +
        LINE *
          (Math.min(
            COLUMNS_MAX,
            box.columns.findIndex((each) => each.name === column),
          ) +
            0.5),
    ];
  };
  const lines = keys.map((key) => {
    const [[x1, y1], [x2, y2]] = [anchor(key.table, key.columns[0]), anchor(key.parent, key.parentColumns[0])];
    const [start, end, bend] = x2 > x1 ? [x1 + WIDTH, x2, -36] : [x1 + WIDTH, x2 + WIDTH, 36];
    const tip = Math.sign(bend) * 6;
    return `M${start} ${y1}C${start + 36} ${y1} ${end + bend} ${y2} ${end} ${y2}m${tip} -4L${end} ${y2}l${tip} 4`;
  });
  return {
    boxes,
    lines,
    keys,
    partial: names.length < all.size,
    width: Math.max(0, ...boxes.map((box) => box.left + WIDTH + 32)),
    height: Math.max(...bottoms),
  };
}

export default function Diagram({ db, current }: { db: string; current: string }) {
  const loaded = useLoad((signal) => layOut(db, current, signal), [db, current], { refresh: revision.value });
  const [chosen, setZoom] = useState<number>();
  const [ref, room] = useSize<HTMLDivElement>();
  const zoom = chosen ?? Math.max(0.6, Math.min(1, (room.width - 16) / (loaded.value?.width || 1)));
  return (
    <div class="pane" ref={ref}>
      <Await from={loaded}>
        {({ boxes, lines, keys, partial, width, height }) => (
          <>
            <div class="toolbar">
              <Button icon={ZoomOut} label={t("Zoom out")} onClick={() => setZoom(Math.max(0.3, zoom / 1.25))} />
              <Button icon={ZoomIn} label={t("Zoom in")} onClick={() => setZoom(Math.min(1.6, zoom * 1.25))} />
              <span class="muted">
                {partial
                  ? t("This database is large, so only the selected table and its neighbours are shown.")
                  : t("Arrows lead from a foreign key to the key that it references.")}
              </span>
            </div>
            <div class="diagram" tabIndex={0} role="group" aria-label={t("Diagram")}>
              <div style={{ width: `${width}px`, height: `${height}px`, zoom: String(zoom) }}>
                <svg width={width} height={height} aria-hidden>
                  {lines.map((line) => (
                    <path d={line} />
                  ))}
                </svg>
                {boxes.map((box) => (
                  <div
                    class={classes("entity", box.name === current && "current")}
                    style={{ left: `${box.left}px`, top: `${box.top}px` }}
                  >
                    <a href={href("data", { db, table: box.name })}>{box.name}</a>
                    {box.columns.slice(0, COLUMNS_MAX).map((column) => (
                      <div>
                        {column.isKey ? (
                          <KeyRound aria-hidden />
                        ) : keys.some((key) => key.table === box.name && key.columns.includes(column.name)) ? (
                          <Link2 aria-hidden />
                        ) : (
                          <i />
                        )}
                        <span>{column.name}</span>
                        <span class="muted">{column.type.replace(/(int|enum|set)\(.*\)/, "$1")}</span>
                      </div>
                    ))}
                    {box.columns.length > COLUMNS_MAX && (
                      <div class="muted">{t("{n} more", { n: box.columns.length - COLUMNS_MAX })}</div>
                    )}
                    {box.indexes.map((index) => (
                      <div class="index" title={index.name}>
                        <ListTree aria-hidden />
                        <span>{index.columns.join(", ")}</span>
                        <span class="muted">{index.unique ? "UNIQUE" : index.type === "BTREE" ? "INDEX" : index.type}</span>
                      </div>
                    ))}
                  </div>
                ))}
              </div>
            </div>
          </>
        )}
      </Await>
    </div>
  );
}
