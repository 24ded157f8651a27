import type { Api } from "../api/client.ts";
import { readRows } from "../api/query.ts";

export interface Schema {
  readonly nodes: number;
  readonly edges: number;
  readonly labels: readonly string[];
  readonly types: readonly string[];
  readonly keys: readonly string[];
  readonly functions: readonly string[];
  readonly procedures: readonly string[];
  readonly readProcedures: readonly string[];
}

export async function loadSchema(api: Api): Promise<Schema> {
  const names = async (statement: string) =>
    [...new Set((await readRows<[string]>(api, statement)).map(([name]) => name))].sort();
  // One request at a time: a browser opens only six connections to a host, and these requests wait
  // while there is no leader, which would starve the health polls.
  return {
    ...(await api.get<Pick<Schema, "nodes" | "edges">>("counts")),
    labels: await names("CALL db.labels()"),
    types: await names("CALL db.relationshipTypes()"),
    keys: await names("CALL db.propertyKeys()"),
    functions: await names("SHOW FUNCTIONS YIELD name"),
    ...(await loadProcedures(api)),
  };
}

async function loadProcedures(api: Api): Promise<Pick<Schema, "procedures" | "readProcedures">> {
  const rows = await readRows<[string, string]>(api, "SHOW PROCEDURES YIELD name, mode");
  return {
    procedures: rows.map(([name]) => name),
    readProcedures: rows.filter(([, mode]) => mode === "READ").map(([name]) => name),
  };
}
