import type { Expression } from "../parser/ast.ts";
import { typeNamed } from "../types/types.ts";

/** Operators that the parser turns into calls. */
const OPERATORS: ReadonlySet<string> = new Set(["like", "ilike", "similar_to"]);

/** PostgreSQL's name for an output column without an alias. */
export const labelOf = (value: Expression): string =>
  ownName(value) ?? fallbackName(value) ?? "?column?";

/** A name that survives casts. */
function ownName(value: Expression | null): string | undefined {
  switch (value?.kind) {
    case "column":
      return value.path.at(-1)?.text;
    case "call":
      return OPERATORS.has(value.name) ? undefined : value.name;
    case "cast":
    case "item":
      return ownName(value.of);
    case "case":
      return ownName(value.otherwise);
    case "subquery": {
      let { body } = value.select;
      while (body.kind === "combined") body = body.left.body;
      if (body.kind === "values") return "column1";
      const [target] = body.targets;
      return target && (target.alias ?? labelOf(target.value));
    }
    case "exists":
      return "exists";
    case "array":
    case "array-of":
      return "array";
    default:
      return undefined;
  }
}

function fallbackName(value: Expression): string | undefined {
  if (value.kind === "item") return fallbackName(value.of);
  if (value.kind === "cast") return typeNamed(value.type.name) ?? value.type.name;
  return value.kind === "case" ? "case" : undefined;
}
