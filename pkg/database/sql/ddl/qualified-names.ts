import type { Catalog } from "../catalog/catalog.ts";
import { quoteName } from "../catalog/search-path.ts";
import { tokenize } from "../parser/lexer.ts";
import type { TableDefinition } from "../tables/definition.ts";

/** An unqualified relation name in the text of a view, and the schema in which it was found. */
export interface Binding {
  readonly position: number;
  readonly name: string;
  readonly schema: string;
}

/**
 * Qualifies each relation name in a view's text with its schema, so that the view means the same
 * under every search path.
 */
export function withQualifiedRelations(text: string, bindings: readonly Binding[]): string {
  const tokens = tokenize(text);
  const schemas = new Map(
    bindings.map(({ position, name, schema }) => [
      tokens.find((token) => token.position >= position && token.text === name),
      schema,
    ]),
  );
  return tokens.reduceRight((result, token) => {
    const schema = schemas.get(token);
    if (schema === undefined) return result;
    const at = token.position - 1;
    return `${result.slice(0, at)}${quoteName(schema)}.${result.slice(at)}`;
  }, text);
}

const NEXTVAL = /(\bnextval\s*\(\s*)'((?:[^']|'')*)'/gi;

/**
 * Qualifies the sequence name in `nextval('name')` in new column defaults, so that a later change
 * of the search path cannot select another sequence.
 */
export function withQualifiedSequences(
  table: TableDefinition,
  before: TableDefinition | undefined,
  catalog: Pick<Catalog, "qualifiedSequence">,
): TableDefinition {
  const columns = table.columns.map((column) => {
    const isKept = before?.columns.some(
      (one) => one.name === column.name && one.default === column.default,
    );
    if (column.default === null || isKept) return column;
    const text = column.default.replace(NEXTVAL, (call, head: string, name: string) => {
      const qualified = catalog.qualifiedSequence(name.replaceAll("''", "'"));
      return qualified === undefined ? call : `${head}'${qualified.replaceAll("'", "''")}'`;
    });
    return { ...column, default: text };
  });
  return { ...table, columns };
}
