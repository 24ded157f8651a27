import type { Name } from "../parser/ast.ts";
import { parseExpression } from "../parser/commands.ts";
import { tokenize } from "../parser/lexer.ts";
import { columnsIn } from "../parser/walk.ts";

/**
 * Rewrites the column and table names in the source text of an expression.
 * @param rename - maps the parts of a qualified name to their new values
 */
export function renamedExpression(
  text: string,
  rename: (path: readonly Name[]) => readonly string[],
): string {
  const tokens = tokenize(text);
  let renamed = text;
  // Replace from the end, so that earlier offsets stay valid.
  for (const { path, position } of [...columnsIn(parseExpression(text))].reverse()) {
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
