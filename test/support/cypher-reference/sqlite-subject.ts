/** The product as a subject: Cypher sessions on a standalone node with SQLite storage. */

import type { JsonObject, JsonValue } from "../../../pkg/base/index.ts";
import type { Queries } from "../../../pkg/database/session/index.ts";
import { allRows, openQueryFixture } from "../query-fixture.ts";
import { isList, type Literal } from "./graph.ts";
import type { Parameters } from "./query.ts";
import type { Cell, Run, Subject, Transaction } from "./subject.ts";

const JSON_ROWS = { kind: "json", jsonFormat: "readable" } as const;

function toJson(value: Literal): JsonValue {
  if (isList(value)) return value.map(toJson);
  return typeof value === "bigint" ? Number(value) : value;
}

/** The JSON of a path calls its relationships `edges`. */
export function toCell(json: unknown): Cell {
  if (Array.isArray(json)) return json.map(toCell);
  if (json === null || typeof json !== "object" || !("edges" in json)) return json as Cell;
  const { nodes, edges } = json as { nodes: Cell[]; edges: Cell[] };
  return { nodes, relationships: edges };
}

export const toJsonParameters = (parameters: Parameters): JsonObject =>
  Object.fromEntries(Object.entries(parameters).map(([name, value]) => [name, toJson(value)]));

function runOn(session: Pick<Awaited<ReturnType<Queries["begin"]>>, "run">): Run {
  return async (text, parameters) => {
    const result = await session.run(text, toJsonParameters(parameters), JSON_ROWS);
    return { columns: result.columns, rows: (await allRows(result)).map((row) => row.map(toCell)) };
  };
}

export async function openSqliteSubject(): Promise<Subject> {
  const fixture = await openQueryFixture();
  return {
    run: runOn(fixture.queries),
    async begin(): Promise<Transaction> {
      const transaction = await fixture.queries.begin();
      return {
        run: runOn(transaction),
        commit: () => transaction.commit(),
        rollback: () => transaction.rollback(),
      };
    },
    close: () => fixture.close(),
  };
}
