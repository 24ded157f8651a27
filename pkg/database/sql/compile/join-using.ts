import { SqlError } from "../errors.ts";
import type { Name, Source } from "../parser/ast.ts";
import { withKeyEquality } from "./adjacency.ts";
import { type CastContext, cast } from "./casts.ts";
import { compare } from "./operators.ts";
import { expand, type Field, isSpelled, shownFields, type Table } from "./scope.ts";
import { call, type Sql } from "./tree.ts";
import { unified } from "./unify.ts";
import { unpropagated } from "./watch.ts";

type Join = Extract<Source, { readonly kind: "join" }>;

/** Each pair of columns becomes one column. Those precede all others, in a table without a name. */
export function joinUsing(
  join: Join,
  left: readonly Table[],
  right: readonly Table[],
  context: CastContext,
): { readonly tables: readonly Table[]; readonly conditions: readonly Sql[] } {
  const { using, position } = join;
  if (using === "natural") expand([...left, ...right]);
  const [ours, theirs] = [shownFields(left), shownFields(right)];
  const names: readonly Name[] =
    using === "natural"
      ? ours
          .filter((a) => theirs.some((b) => a.name === b.name))
          .map(({ name }) => ({ text: name }))
      : (using ?? []);
  const pairs = names.map(
    (name) => [only(ours, name, "left", position), only(theirs, name, "right", position)] as const,
  );
  const hidden = new Set(pairs.flat());
  if (hidden.size < 2 * pairs.length)
    throw new SqlError("42701", "a column appears more than once in USING clause", { position });
  const fields = pairs.map(([a, b]) => merged(a, b, join, context));
  const tables = [...left, ...right].map((table) => ({
    ...table,
    fields: table.fields.map((field) => (hidden.has(field) ? { ...field, isHidden: true } : field)),
  }));
  const conditions = pairs.map(([a, b]) =>
    unpropagated(withKeyEquality(compare("=", a, b, context, position).sql, a, b)),
  );
  return {
    tables: [{ name: "", fields, anchor: (left[0] as Table).anchor }, ...tables],
    conditions,
  };
}

function only(fields: readonly Field[], name: Name, side: string, position: number): Field {
  const exact = fields.filter((field) => field.name === name.text);
  const [found, other] =
    exact.length > 0 ? exact : fields.filter((one) => isSpelled(one.name, name));
  if (found !== undefined && other === undefined) return found;
  const problem = found === undefined ? "does not exist" : "appears more than once";
  const message = `column "${name.text}" specified in USING clause ${problem} in ${side} table`;
  throw new SqlError(found === undefined ? "42703" : "42702", message, { position });
}

function merged(a: Field, b: Field, { join, position }: Join, context: CastContext): Field {
  const [type, values] = unified([a, b], "JOIN/USING", context, position);
  if (join === "full") return { name: a.name, type, sql: call("coalesce", ...values) };
  const isRight = join === "right" || (join === "inner" && a.type !== type && b.type === type);
  return { ...cast(isRight ? b : a, type, context), name: a.name };
}
