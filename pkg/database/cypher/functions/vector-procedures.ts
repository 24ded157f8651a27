import type { EntityKind } from "../../../storage/keyed-graph.ts";
import {
  type EdgeValue,
  float,
  type NodeValue,
  type Value,
  VectorQuery,
} from "../../../storage/values/index.ts";
import type { ProcedureField } from "../context.ts";
import { Reservation } from "../executor/memory.ts";
import { nearestNeighbors, type VectorSearch } from "../executor/nearest-neighbors.ts";
import type { ExecutionState } from "../executor/state.ts";
import { entryOf, patchProperties } from "../executor/writes.ts";
import type { Procedure } from "../procedure.ts";
import { vectorOrProblem } from "./vectors.ts";

const COLUMNS: Readonly<Record<EntityKind, ProcedureField>> = {
  node: { name: "node", type: "NODE" },
  edge: { name: "relationship", type: "RELATIONSHIP" },
};

const QUERY_PROCEDURES: Readonly<Record<EntityKind, string>> = {
  node: "db.index.vector.queryNodes",
  edge: "db.index.vector.queryRelationships",
};

function rejectNulls(fields: readonly ProcedureField[], values: readonly Value[]): void {
  const missing = fields[values.indexOf(null)];
  if (missing !== undefined) throw new Error(`'${missing.name}' must not be null`);
}

const QUERY_ARGUMENTS: readonly ProcedureField[] = [
  { name: "indexName", type: "STRING" },
  { name: "numberOfNearestNeighbours", type: "INTEGER" },
  { name: "query", type: "ANY" },
];

function searchOf(entity: EntityKind, values: readonly Value[], run: ExecutionState): VectorSearch {
  rejectNulls(QUERY_ARGUMENTS, values);
  const [name, count, given] = values as [string, number | bigint, Value];
  const index = run.graph.keyed.vectorIndex(name);
  if (index === undefined)
    throw new Error(
      `There is no such vector schema index: ${name}. SHOW VECTOR INDEXES lists them`,
    );
  if (index.entity !== entity) {
    const covered = COLUMNS[index.entity].name;
    throw new Error(`The index ${name} covers ${covered}s: call ${QUERY_PROCEDURES[index.entity]}`);
  }
  if (count < 1) throw new Error("'numberOfNearestNeighbours' must be positive");
  const vector = vectorOrProblem(given, index.similarity);
  if (typeof vector === "string") throw new Error(`'query' is not a valid vector: it ${vector}`);
  const { label, property, dimensions = vector.dimensions, similarity } = index;
  if (vector.dimensions !== dimensions) {
    throw new Error(
      `Index query vector has ${vector.dimensions} dimensions, but indexed vectors have ${dimensions}.`,
    );
  }
  const query = new VectorQuery(vector, similarity);
  return { entity, label, property, query, count: Number(count) };
}

function queryProcedure(entity: EntityKind): Procedure {
  return {
    name: QUERY_PROCEDURES[entity],
    description: `The ${COLUMNS[entity].name}s of a vector index that are most similar to the query, best first.`,
    arguments: QUERY_ARGUMENTS,
    columns: [COLUMNS[entity], { name: "score", type: "FLOAT" }],
    *call(values, _context, _counters, run) {
      const search = searchOf(entity, values, run);
      const memory = new Reservation(run.memory);
      try {
        for (const { key, score } of yield* nearestNeighbors(search, run, memory)) {
          run.graph.markRead(entity, key);
          yield [run.graph.handle(entity, key), float(score)];
        }
      } finally {
        memory.release();
      }
    },
  };
}

function setter(name: string, entity: EntityKind, yieldsEntity = false): Procedure {
  const fields = [
    COLUMNS[entity],
    { name: "key", type: "STRING" },
    { name: "vector", type: "ANY" },
  ];
  return {
    name,
    description: `Sets a property of a ${COLUMNS[entity].name} to a vector of 32-bit floats.`,
    mode: "write",
    arguments: fields,
    columns: yieldsEntity ? [COLUMNS[entity]] : [],
    call(values, _context, _counters, run) {
      rejectNulls(fields, values);
      const [target, property, given] = values as [NodeValue | EdgeValue, string, Value];
      const vector = vectorOrProblem(run.countWork(given));
      if (typeof vector === "string")
        throw new Error(`'vector' is not a valid vector: it ${vector}`);
      const entry =
        entryOf(entity, run.graph.keyOf(target), run) ?? run.graph.refuseDeleted(entity, target.id);
      const list: Value[] = [];
      for (let at = 0; at < vector.dimensions; at += 1)
        list.push(float(vector.elements[at] as number));
      patchProperties(entry, new Map([[property, list]]), run);
      return yieldsEntity ? [[run.graph.handle(entity, entry.key)]] : [];
    },
  };
}

const CREATE_ARGUMENTS: readonly ProcedureField[] = [
  { name: "indexName", type: "STRING" },
  { name: "label", type: "STRING" },
  { name: "propertyKey", type: "STRING" },
  { name: "vectorDimension", type: "INTEGER" },
  { name: "vectorSimilarityFunction", type: "STRING" },
];

const CREATE_NODE_INDEX: Procedure = {
  name: "db.index.vector.createNodeIndex",
  description: "Creates a vector index on nodes, like CREATE VECTOR INDEX.",
  mode: "schema",
  arguments: CREATE_ARGUMENTS,
  columns: [],
  call(values, { changeSchema }) {
    rejectNulls(CREATE_ARGUMENTS, values);
    if (changeSchema === undefined) throw new Error("The schema cannot be changed here");
    const [name, label, property, dimensions, similarity] = values as [
      string,
      string,
      string,
      Value,
      Value,
    ];
    const config = new Map([
      ["vector.dimensions", dimensions],
      ["vector.similarity_function", similarity],
    ]);
    changeSchema({
      kind: "create-index",
      type: "VECTOR",
      entity: "node",
      name,
      labels: [label],
      properties: [property],
      ifNotExists: false,
      options: new Map([["indexConfig", config]]),
    });
    return [];
  },
};

export const VECTOR_PROCEDURES: readonly Procedure[] = [
  queryProcedure("node"),
  queryProcedure("edge"),
  setter("db.create.setNodeVectorProperty", "node"),
  setter("db.create.setRelationshipVectorProperty", "edge"),
  setter("db.create.setVectorProperty", "node", true),
  CREATE_NODE_INDEX,
];
