import { unescape as percentDecode } from "node:querystring";

/** @returns the path in a file name or `file:` URI; undefined for a database in memory */
export function pathOf(filename: string): string | undefined {
  const [, uriPath, query] = /^file:(?:\/\/[^/]*)?([^?#]*)\??([^#]*)/.exec(filename) ?? [];
  if (new URLSearchParams(query).get("mode") === "memory") return undefined;
  const name =
    uriPath === undefined ? filename : percentDecode(uriPath).replace(/^\/(?=\w:\/)/, "");
  return name === "" || name === ":memory:" ? undefined : name;
}
