import Database from "better-sqlite3";
import { byteBudget, type JsonObject } from "../../../pkg/base/index.ts";
import {
  CypherEngine,
  CypherError,
  type QueryContext,
  WriteSet,
} from "../../../pkg/database/cypher/index.ts";
import { derivedIds } from "../../../pkg/database/session/cypher/entity-ids.ts";
import type { WriteMode } from "../../../pkg/database/session/cypher/protocol.ts";
import { toOperations } from "../../../pkg/database/session/cypher/write-set-operations.ts";
import { isFeatureEnabled } from "../../../pkg/storage/apply/format-level.ts";
import {
  type Prepared,
  type StateRules,
  toPosition,
} from "../../../pkg/storage/apply/state-engine.ts";
import { ReadCache } from "../../../pkg/storage/cache/read-cache.ts";
import { encodeValidated } from "../../../pkg/storage/graph/commands.ts";
import { LEVEL_NEWEST, type Operation } from "../../../pkg/storage/index.ts";
import { DigestSums } from "../../../pkg/storage/integrity/digest-sums.ts";
import { SqliteSource } from "../../../pkg/storage/sqlite/graph/sqlite-source.ts";
import { definePropertiesText } from "../../../pkg/storage/sqlite/graph/stored-properties.ts";
import type { SqliteModel } from "../../../pkg/storage/sqlite/model.ts";
import { prepareSchema, writeState } from "../../../pkg/storage/sqlite/schema.ts";
import { fromStoredMap } from "../../../pkg/storage/values/index.ts";

/** A Cypher statement, or the operations that an HTTP request or a library call logs. */
export type Request =
  | { readonly cypher: string; readonly parameters?: JsonObject }
  | { readonly operations: readonly Operation[] };

/** Alters how a region executes Cypher. */
export interface PlantedBug {
  readonly context?: Partial<QueryContext>;
  /** Returns the commands to log instead of one with these operations. */
  readonly commands?: (operations: readonly Operation[]) => readonly (readonly Operation[])[];
}

const engine = new CypherEngine({ procedures: [] });
let lastId = 10 ** 15;

/** The production Cypher engine and state machine on an in-memory SQLite store, without a log. */
export class Replica<Rules extends StateRules = StateRules> {
  readonly connection = new Database(":memory:");
  readonly store: ReturnType<SqliteModel<Rules>["open"]>;
  wallMs = 1_000_000;
  readonly #digest = new DigestSums();
  readonly #source: SqliteSource;
  readonly #isMultiRegion: boolean;
  #index = 0;

  constructor(model: SqliteModel<Rules>) {
    const identity = { model: model.name, clusterId: undefined, rememberedRequestsMax: 1 };
    prepareSchema(this.connection, identity, model);
    definePropertiesText(this.connection);
    this.store = model.open(this.connection);
    this.store.rules.level = LEVEL_NEWEST;
    this.#isMultiRegion = model.name === "region";
    this.#source = new SqliteSource(this.connection, new ReadCache(byteBudget(0), {}));
    const digest = this.#digest.encode();
    const { counts } = this.store.rules;
    writeState(this.connection, {
      position: toPosition(1, 1),
      counts,
      horizonMs: 0,
      digest,
      changesFrom: 0,
    });
  }

  /** @returns the operations that took effect */
  execute(request: Request, bug: PlantedBug = {}): readonly Operation[] {
    const operations = "cypher" in request ? this.#plan(request, bug) : request.operations;
    const commands = ("cypher" in request && bug.commands?.(operations)) || [operations];
    const form = "cypher" in request ? "query" : "plain";
    return commands.flatMap((one) =>
      one.length > 0 && this.apply(encodeValidated(one, form)).ok ? one : [],
    );
  }

  apply({ type, data }: { readonly type: number; readonly data: Uint8Array }): Prepared["outcome"] {
    this.#index += 1;
    const envelope = { type, data: Buffer.from(data), requestId: "", timestampMs: this.wallMs };
    const prepared = this.store.rules.prepare(envelope, this.#index);
    prepared.commit(this.#digest);
    this.store.rules.settle?.(this.#digest);
    this.store.flush?.();
    return prepared.outcome;
  }

  read<T>(body: (source: SqliteSource) => T): T {
    this.#source.begin();
    try {
      return body(this.#source);
    } finally {
      this.#source.end();
    }
  }

  /** Discards all state that is not in the store. */
  restart(): void {
    this.store.reload?.();
  }

  /** Runs `body` and rolls its writes back, which is much faster than opening another store. */
  tentatively<T>(body: () => T): T {
    const { counts } = this.store.rules;
    this.connection.exec("SAVEPOINT tentative");
    try {
      return body();
    } finally {
      this.connection.exec("ROLLBACK TO tentative; RELEASE tentative");
      this.store.rules.counts = counts;
      this.restart();
    }
  }

  #plan(
    { cypher, parameters = {} }: Extract<Request, { cypher: string }>,
    bug: PlantedBug,
  ): readonly Operation[] {
    const isMultiRegion = this.#isMultiRegion;
    const mode: WriteMode = { isMultiRegion };
    return this.read((source) => {
      const writeSet = new WriteSet(source, { tracking: false });
      const skipped = new Set<string>();
      const execution = engine.prepare(cypher).start({
        writeSet,
        parameters: fromStoredMap(parameters),
        clock: { statement: 0n, transaction: 0n },
        random: () => 0,
        newId: () => String(++lastId),
        mergedId: isMultiRegion ? derivedIds(() => source, skipped) : undefined,
        recordsIntents: isMultiRegion,
        ...bug.context,
      });
      try {
        while (execution.advance() !== "end");
      } catch (error) {
        if (error instanceof CypherError) return [];
        throw error;
      }
      const operations = toOperations(writeSet, skipped, mode);
      const hasClaims = isFeatureEnabled("consumption", this.store.rules.level ?? 0);
      return hasClaims ? operations : operations.map(withoutClaims);
    });
  }
}

/** The operation as a release without format level 9 logged it. */
function withoutClaims(operation: Operation): Operation {
  if (!("intent" in operation)) return operation;
  const { intent: { tested: _tested, joint: _joint, ...intent } = {}, ...plain } = operation;
  const isKept = Object.keys(intent).length > 0 || operation.op.startsWith("put");
  return (isKept ? { ...plain, intent } : plain) as Operation;
}
