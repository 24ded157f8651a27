import {
  type CypherEngine,
  type Execution,
  type Procedure,
  type QueryContext,
  WriteSet,
} from "../../../pkg/database/cypher/index.js";
import type { Value, ValueMap } from "../../../pkg/storage/values/index.js";
import { TestGraph } from "./test-graph.js";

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
  #ids = 0;
  #random = 1;

  constructor(
    readonly engine: CypherEngine,
    readonly graph = new TestGraph(),
    readonly more: Partial<QueryContext> & {
      readonly procedures?: ReadonlyMap<string, Procedure>;
    } = {},
  ) {}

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
