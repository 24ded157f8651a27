import { readFileSync } from "node:fs";
import path from "node:path";
import { ROOT } from "../nornicd.ts";

/** The metric names in one section of docs/reference/events-and-metrics.md. */
export function documentedMetrics(section: string): readonly string[] {
  const page = readFileSync(path.join(ROOT, "docs/reference/events-and-metrics.md"), "utf8");
  const [, own = ""] = page.split(new RegExp(`^#+ ${section}$`, "m"));
  const [table = ""] = own.split(/^#/m);
  const rows = [...table.matchAll(/^\| (`nornicdb_\w+`(?:, `nornicdb_\w+`)*) \|/gm)];
  return rows.flatMap(([, cell = ""]) => cell.replaceAll("`", "").split(", "));
}

/** The metric names in a `/metrics` response. */
export function exposedMetrics(text: string): readonly string[] {
  return [...text.matchAll(/^# TYPE (nornicdb_\w+) /gm)].map(([, name]) => name as string);
}
