import { ReplicationError } from "../../../replication/errors.ts";
import { LEVEL_FLOOR } from "../../../storage/apply/format-level.ts";
import { canonicalText, labelsText } from "../../../storage/canonical.ts";
import type { Operation, PutEdge, PutNode } from "../../../storage/graph/graph.ts";
import { edgeRecord, nodeRecord } from "../../../storage/graph/records.ts";
import { validateOperations } from "../../../storage/graph/validate.ts";
import { definitionOf } from "../../../storage/index/definitions.ts";
import { type EntityRecord, membershipOf } from "../../../storage/index/membership.ts";
import { missingMessage, wrongTypeMessage } from "../../../storage/index/violation-messages.ts";
import { STORAGE_LIMITS } from "../../../storage/limits.ts";
import {
  StoreBuilder,
  type StoreBuilderOptions,
} from "../../../storage/sqlite/graph/store-builder.ts";
import { withStoredNames } from "../../../storage/values/stored-names.ts";
import type { GraphWriter } from "../database.ts";
import { DatabaseError, shown, TransferError } from "../errors.ts";
import { KeySet } from "../key-set.ts";
import { TRANSFER_LIMITS } from "../limits.ts";

const refusal = (code: string, message: string) => new DatabaseError("refused", code, message);

const isPut = (operation: Operation): operation is PutNode | PutEdge =>
  operation.op === "put_node" || operation.op === "put_edge";

/**
 * The target of an offline import. It takes the batches that have passed the import's check, and
 * refuses those that a node would still refuse.
 */
export class OfflineStore implements GraphWriter {
  readonly #builder: StoreBuilder;
  readonly #version: number;
  readonly #nodeKeys = new KeySet(TRANSFER_LIMITS.nodeKeyBytes, true);
  /** The values of the unique constraints, each in a key space of its own. */
  readonly #uniqueValues = new KeySet();
  /** Until a batch is refused, every endpoint that has passed the check exists. */
  #hasRefused = false;

  constructor(options: StoreBuilderOptions) {
    this.#version = options.position.index;
    this.#builder = new StoreBuilder(options, {
      get: (id) => this.#nodeKeys.get(0, id),
      set: (id, key) => this.#nodeKeys.set(0, id, key),
    });
  }

  /** @param operations - new entities, or one definition */
  async write(operations: readonly Operation[]): Promise<void> {
    try {
      if (operations.every(isPut)) this.#create(operations);
      else for (const operation of operations) this.#define(operation);
    } catch (error) {
      this.#hasRefused = true;
      if (error instanceof ReplicationError) throw refusal(error.code, error.message);
      if (Object(error).code !== "SQLITE_CONSTRAINT_UNIQUE") throw error;
      throw new TransferError(
        "CONFLICT",
        "the input holds both rows without ids and an export of the same rows",
        "remove one of the two from the input",
      );
    }
  }

  /** Builds the indexes, and makes the file durable. */
  finish(): void {
    this.#builder.finish();
  }

  close(): void {
    this.#nodeKeys.close();
    this.#uniqueValues.close();
    this.#builder.close();
  }

  #define(operation: Operation): void {
    const [valid] = validateOperations([withStoredNames(operation, true)], LEVEL_FLOOR);
    const outcome = this.#builder.define(valid as Operation);
    if (!outcome.ok) throw refusal(outcome.code, outcome.message);
  }

  #create(puts: readonly (PutNode | PutEdge)[]): void {
    const records = puts.map((put) => this.#toRecord(put));
    for (const [space, values] of this.#checkConstraints(records).entries())
      for (const value of values) this.#uniqueValues.add(space, value);
    this.#builder.add(records);
  }

  #toRecord(put: PutNode | PutEdge): EntityRecord {
    const { id } = put;
    const version = this.#version;
    const properties = canonicalText(put.properties ?? {});
    const { commandBytesMax } = STORAGE_LIMITS;
    if (3 * properties.length > commandBytesMax && Buffer.byteLength(properties) > commandBytesMax)
      throw refusal("TOO_LARGE", `its properties are larger than ${commandBytesMax} bytes`);
    if (put.op === "put_node")
      return nodeRecord(id, labelsText(put.labels ?? []), properties, version);
    const { from, to, type } = put;
    const missing = this.#hasRefused && [from, to].find((end) => !this.#nodeKeys.has(0, end));
    if (missing) throw refusal("CONFLICT", `its node ${shown(missing)} is a bad row`);
    return edgeRecord({ id, from, to, type, properties, version });
  }

  /** @returns for each constraint, the unique values that the records take */
  #checkConstraints(records: readonly EntityRecord[]): readonly ReadonlySet<string>[] {
    const violation = (message: string) => refusal("CONSTRAINT_VIOLATED", message);
    return this.#builder.constraints.map((constraint, space) => {
      const definition = definitionOf(constraint);
      const values = new Set<string>();
      for (const record of records) {
        const membership = membershipOf(constraint, record);
        if (membership === undefined) continue;
        const { missing, wrongType, key } = membership;
        if (missing[0] !== undefined)
          throw violation(missingMessage(definition, record.id, missing[0]));
        if (wrongType !== undefined)
          throw violation(wrongTypeMessage(definition, record.id, wrongType));
        if (key === undefined) continue;
        if (values.has(key) || this.#uniqueValues.has(space, key))
          throw violation(
            `violates the constraint ${shown(definition.name)}: an earlier row has the same value`,
          );
        values.add(key);
      }
      return values;
    });
  }
}
