import type { Position } from "../../../base/index.ts";
import { ReplicationError } from "../../../replication/errors.ts";
import { delay, type Timers } from "../../../runtime/index.ts";
import type { PageRequest, QuerySource } from "../../../storage/graph-source.ts";
import { type SchemaDefinition, toDefinition } from "../../../storage/index/schema-definition.ts";
import { duplicateMessage, missingMessage } from "../../../storage/index/violation-messages.ts";
import type { Operation } from "../../../storage/index.ts";
import type { QueryHost, Survey } from "./protocol.ts";
import { settled } from "./settled.ts";

/** A constraint whose check scans at most this many entities is checked when it is applied. */
const FEW_ENTITIES = 2_000;
const LOOK_EVERY_MS = 100;
/** Entities that a scan reads before it yields the thread. */
const PAGE = 1_000;

/** While it is made ready there is an index of this name, which a repeated statement goes on with. */
const indexNameOf = ({ name }: Pick<SchemaDefinition, "name">) => `${name} (in preparation)`;

interface BuildParts {
  readonly host: Pick<QueryHost, "survey">;
  readonly write: (operations: readonly Operation[]) => Promise<Position>;
  readonly committed: (at: Position) => Promise<unknown>;
  readonly timers: Timers;
}

/**
 * A constraint holds from one log entry on, and applying that entry must validate every entity that it
 * covers. So its index is backfilled and validated first, beside other writes, and the constraint then
 * takes the index over. No index can prove a property type, which is validated by a scan.
 */
export class ConstraintBuilds {
  readonly #parts: BuildParts;
  readonly #built = new Set<string>();

  constructor(parts: BuildParts) {
    this.#parts = parts;
  }

  /**
   * @returns the operations to write now
   * @throws ReplicationError `CONSTRAINT_VIOLATED`
   */
  async build(operations: readonly Operation[]): Promise<readonly Operation[]> {
    const all: Operation[] = [];
    for (const operation of operations) {
      const isProvable =
        operation.op === "create_schema" &&
        operation.type !== "index" &&
        operation.type !== "property_type";
      if (isProvable && (await this.#build(operation))) {
        all.push({ op: "drop_schema", name: indexNameOf(operation) });
      }
      all.push(operation);
    }
    return all;
  }

  /** After a failure. What it cannot remove is an index like others, which the same statement goes on with. */
  async undo(): Promise<void> {
    for (const name of this.#built) {
      await this.#parts.write([{ op: "drop_schema", name }]).catch(() => {});
    }
  }

  /** @returns false if there are few entities, and no index was built */
  async #build(constraint: SchemaDefinition): Promise<boolean> {
    const { host, write, committed, timers } = this.#parts;
    const name = indexNameOf(constraint);
    for (;;) {
      const found = settled(await host.survey(constraint));
      if (found === "few-nodes") return false;
      this.#built.add(name);
      if (found === "holds") return true;
      if (found === "filling") await delay(timers, LOOK_EVERY_MS);
      else if (found === "not-begun") {
        const index = {
          op: "create_schema",
          ...toDefinition(constraint),
          name,
          type: "index",
        } as const;
        await committed(await write([index]));
      } else throw new ReplicationError("CONSTRAINT_VIOLATED", found.broken);
    }
  }
}

export async function surveyConstraint(
  source: QuerySource,
  constraint: SchemaDefinition,
  pause: () => Promise<void>,
): Promise<Survey> {
  const { label, type, entity } = constraint;
  const index = indexNameOf(constraint);
  const count = entity === undefined ? source.countNodes(label) : source.countEdges(label);
  if (!source.definitions().some((one) => one.name === index)) {
    // Finding the relationships of one type scans those of all types.
    const scanned = entity === undefined || count === 0 ? count : source.countEdges();
    return scanned <= FEW_ENTITIES ? "few-nodes" : "not-begun";
  }
  const indexed = source.indexed(index);
  if (indexed === undefined) return "filling";
  const { entries, equal } = indexed;
  if (type !== "exists" && equal.length > 0) return { broken: duplicateMessage(constraint, equal) };
  if (type === "unique" || entries === count) return "holds";
  const broken = await findIncomplete(source, constraint, pause);
  return broken === undefined ? "holds" : { broken };
}

/** @returns the message for the first entity that lacks a property */
async function findIncomplete(
  source: QuerySource,
  constraint: SchemaDefinition,
  pause: () => Promise<void>,
): Promise<string | undefined> {
  const { label, properties, entity } = constraint;
  for (let after: string | undefined = ""; after !== undefined;) {
    const page: PageRequest = { after, limit: PAGE };
    const found =
      entity === undefined ? source.nodesByLabel(label, page) : source.edges(label, page);
    for (const { id, properties: text } of found) {
      const values = JSON.parse(text);
      const missing = properties.find(
        (name) => !Object.hasOwn(values, name) || values[name] === null,
      );
      if (missing !== undefined) return missingMessage(constraint, id, missing);
    }
    after = found.at(-1)?.id;
    await pause();
  }
  return undefined;
}
