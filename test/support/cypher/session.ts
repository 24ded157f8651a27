import {
  type CypherEngine,
  type Execution,
  type Procedure,
  type QueryContext,
  WriteSet,
} from "../../../pkg/database/cypher/index.ts";
import type { Value, ValueMap } from "../../../pkg/storage/values/index.ts";
import { TestGraph } from "./test-graph.ts";

export interface QueryResult {
  readonly columns: readonly string[];
  readonly rows: readonly (readonly Value[])[];
  readonly execution: Execution;
  readonly pauses: number;
}

/** 2024-05-06T07:08:09.123456789Z. */
const NOW = 1_714_979_289_123_456_789n;

/** Runs queries in autocommit mode on a store in memory. */
export class Session {
  readonly engine: CypherEngine;
  readonly graph;
  readonly more: Partial<QueryContext> & {
    readonly procedures?: ReadonlyMap<string, Procedure>;
  };
  #ids = 0;
  #random = 1;

  constructor(
    engine: CypherEngine,
    graph = new TestGraph(),
    more: Partial<QueryContext> & {
      readonly procedures?: ReadonlyMap<string, Procedure>;
    } = {},
  ) {
    this.engine = engine;
    this.graph = graph;
    this.more = more;
  }

  context(parameters: ValueMap, writeSet = new WriteSet(this.graph.source)): QueryContext {
    return {
      writeSet,
      parameters,
      clock: { statement: NOW, transaction: NOW },
      random: () => {
        this.#random = (this.#random * 48_271) % 2_147_483_647;
        return this.#random / 2_147_483_647;
      },
      newId: () => {
        this.#ids += 1;
        return String(10 ** 15 + this.#ids);
      },
      prepare: (text) => this.engine.prepare(text),
      commitsBatches: true,
      ...this.more,
    };
  }

  run(text: string, parameters: ValueMap = new Map()): QueryResult {
    const context = this.context(parameters);
    const { writeSet } = context;
    const query = this.engine.prepare(text);
    const execution = query.start(context);
    const rows: (readonly Value[])[] = [];
    let pauses = 0;
    for (;;) {
      const progress = execution.advance();
      if (progress === "end") break;
      if (progress === "row") rows.push(execution.row);
      if (progress === "pause") pauses += 1;
      if (progress === "commit") {
        this.graph.commit(writeSet);
        writeSet.reset(this.graph.source);
      }
    }
    this.graph.commit(writeSet);
    return { columns: query.columns, rows, execution, pauses };
  }
}
