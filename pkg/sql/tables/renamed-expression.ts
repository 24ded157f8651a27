import { parseExpression } from "../parser/commands.js";
import { readTokens } from "../parser/tokens.js";
import type { Expression, Name } from "../parser/tree.js";

type ColumnPath = Extract<Expression, { readonly kind: "column" }>;

/**
 * The text of an expression with other names for columns or tables in it.
 * @param rename - gives the parts of a name as they are to be
 */
export function renamedExpression(
  text: string,
  rename: (path: readonly Name[]) => readonly string[],
): string {
  const tokens = readTokens(text);
  let renamed = text;
  // From the end on: places before are still right.
  for (const { path, position } of columnsIn(parseExpression(text)).reverse()) {
    const first = tokens.findIndex((token) => token.position === position);
    const parts = rename(path);
    for (const [at, name] of [...path.entries()].reverse()) {
      const token = tokens[first + 2 * at];
      const end = tokens[first + 2 * at + 1]?.position;
      const part = parts[at];
      if (token === undefined || end === undefined || part === undefined || part === name.text)
        continue;
      const space = /\s*$/.exec(renamed.slice(token.position - 1, end - 1))?.[0] ?? "";
      const quoted = `"${part.replaceAll('"', '""')}"`;
      renamed = renamed.slice(0, token.position - 1) + quoted + space + renamed.slice(end - 1);
    }
  }
  return renamed;
}

/** In the order of the text. */
function columnsIn(part: unknown): ColumnPath[] {
  if (Array.isArray(part)) return part.flatMap(columnsIn).sort(byPosition);
  if (typeof part !== "object" || part === null) return [];
  if ((part as Expression).kind === "column") return [part as ColumnPath];
  return Object.values(part).flatMap(columnsIn).sort(byPosition);
}

const byPosition = (a: ColumnPath, b: ColumnPath) => a.position - b.position;
