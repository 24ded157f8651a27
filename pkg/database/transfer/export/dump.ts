/** Produces the lossless format on the node, from one SQL transaction. */
import { ReplicationError } from "../../../replication/errors.ts";
import { definitionOf, isDefinition } from "../../../storage/index/definitions.ts";
import type { SchemaDefinition } from "../../../storage/index/schema-definition.ts";
import { plainName } from "../../../storage/values/index.ts";
import type { DumpOptions, SqlClient } from "../database.ts";
import { DatabaseError } from "../errors.ts";
import { type DumpLine, FORMAT_NAME, FORMAT_VERSION, lineOf } from "../jsonl.ts";
import { cypherName, sqlString } from "../quoting.ts";
import { fetchBatches, setReadLevel } from "../sql-client.ts";
import { PROGRESS_TABLE } from "../tables/sql-progress.ts";

type Entry = readonly [kind: string, text: string, columns?: readonly string[]];

/**
 * The caller has passed the read barrier.
 * @param statementOf - the Cypher statement that creates an index or constraint
 */
export async function* dumpLines(
  client: SqlClient,
  only: DumpOptions["only"],
  statementOf: (definition: SchemaDefinition) => string,
): AsyncGenerator<string> {
  const documents = async <T>(name: string): Promise<T[]> => {
    const { rows } = await client.query(`SELECT document FROM nornic_export.${name}`);
    return rows.map(([text]) => JSON.parse(text as string));
  };
  try {
    // With an empty search path, definitions name every relation with its schema.
    await client.query("SET search_path = ''; SET statement_timeout = 0");
    await setReadLevel(client, "ONE");
    await client.query("BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY");
    const [state] = await documents<StoreState>("state");
    const [all = []] = await documents<readonly Entry[]>("definitions");
    const entries = all.filter(([, text]) => !PROGRESS_TABLE.test(text));
    yield lineOf({
      type: "header",
      format: FORMAT_NAME,
      version: FORMAT_VERSION,
      position: state?.position ?? { index: 0, term: 0 },
      nodes: state?.counts.nodes ?? 0,
      relationships: state?.counts.edges ?? 0,
      tables: entries.filter(([kind]) => kind === "table").length,
      only,
    });
    if (only !== "tables") {
      for (const index of await documents<StoredIndex>("indexes"))
        yield lineOf(schemaLine(index, statementOf));
      for (const name of ["nodes", "edges"])
        for await (const { rows } of fetchBatches(client, `SELECT * FROM nornic_export.${name}`))
          if (rows.length > 0) yield `${rows.join("\n")}\n`;
    }
    if (only !== "graph") for (const entry of entries) yield* tableLines(client, entry);
    yield lineOf({ type: "end" });
  } catch (error) {
    if (!(error instanceof DatabaseError)) throw error;
    const code = error.kind === "refused" ? "STORAGE_FAILED" : "LAGGING";
    throw new ReplicationError(code, `the export failed: ${error.message}`, {}, { cause: error });
  }
}

interface StoreState {
  readonly position: { readonly index: number; readonly term: number };
  readonly counts: { readonly nodes?: number; readonly edges?: number };
}

interface StoredIndex {
  readonly label: string;
  readonly property: string;
}

function schemaLine(
  index: StoredIndex,
  statementOf: (definition: SchemaDefinition) => string,
): DumpLine {
  if (isDefinition(index)) {
    const definition = definitionOf(index);
    return { type: "schema", definition, cypher: statementOf(definition) };
  }
  const { label, property } = index;
  const cypher = `CREATE INDEX FOR (n:${cypherName(label)}) ON (n.${cypherName(plainName(property))})`;
  return { type: "index", label, property, cypher };
}

async function* tableLines(client: SqlClient, entry: Entry): AsyncGenerator<string> {
  const [kind, text, columns = []] = entry;
  if (kind === "statement") yield lineOf({ type: "sql", statement: text });
  else if (kind === "sequence") {
    const { rows } = await client.query(`SELECT last_value, is_called FROM ${text}`);
    const [value, isCalled] = rows[0] ?? [];
    const statement = `SELECT pg_catalog.setval(${sqlString(text)}, ${value}, ${isCalled === "t"})`;
    yield lineOf({ type: "sql", statement });
  } else {
    yield lineOf({ type: "table", name: text, columns });
    for await (const { rows } of fetchBatches(client, `SELECT ${columns.join(", ")} FROM ${text}`))
      if (rows.length > 0) yield rows.map((values) => lineOf({ type: "row", values })).join("");
  }
}
