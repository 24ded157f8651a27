import type { Position } from "../base/index.js";
import { ReplicationError } from "../replication/index.js";
import { delay, type Timers } from "../runtime/index.js";
import type { GraphSource } from "../storage/graph-source.js";
import type { Operation, SchemaDefinition } from "../storage/index.js";
import type { QueryHost, Survey } from "./protocol.js";
import { settled } from "./settled.js";

/** A label with so many nodes or less is checked when the constraint is applied. */
const FEW_NODES = 2_000;
const LOOK_EVERY_MS = 100;
/** Nodes of a label that are looked at before others have their turn. */
const PAGE = 1_000;

/** While it is made ready there is an index of this name, which a repeated statement goes on with. */
const indexNameOf = ({ name }: Pick<SchemaDefinition, "name">) => `${name} (in preparation)`;

interface BuildParts {
  readonly host: Pick<QueryHost, "survey">;
  readonly write: (operations: readonly Operation[]) => Promise<Position>;
  readonly committed: (at: Position) => Promise<Position>;
  readonly timers: Timers;
}

/**
 * A constraint holds from one entry of the log on, at which every node of the label must have been looked
 * at. So its index is filled first, beside other writes, and found to hold; then it takes the index over.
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
      const isConstraint = operation.op === "create_schema" && operation.type !== "index";
      if (isConstraint && (await this.#build(operation))) {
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

  /** @returns false: the label has few nodes, and nothing is there to be taken over */
  async #build(constraint: SchemaDefinition): Promise<boolean> {
    const { host, write, committed, timers } = this.#parts;
    const { label, properties } = constraint;
    const name = indexNameOf(constraint);
    for (;;) {
      const found = settled(await host.survey(constraint));
      if (found === "few-nodes") return false;
      this.#built.add(name);
      if (found === "holds") return true;
      if (found === "filling") await delay(timers, LOOK_EVERY_MS);
      else if (found === "not-begun") {
        const index = { op: "create_schema", name, type: "index", label, properties } as const;
        await committed(await write([index]));
      } else throw new ReplicationError("CONSTRAINT_VIOLATED", found.broken);
    }
  }
}

export async function surveyConstraint(
  source: GraphSource,
  constraint: SchemaDefinition,
  pause: () => Promise<void>,
): Promise<Survey> {
  const { label, type, name, properties } = constraint;
  const index = indexNameOf(constraint);
  if (!source.definitions().some((one) => one.name === index)) {
    return source.countNodes(label) <= FEW_NODES ? "few-nodes" : "not-begun";
  }
  const broken = (why: string) => ({ broken: `constraint "${name}" on ${label}: ${why}` });
  const indexed = source.indexed(index);
  if (indexed === undefined) return "filling";
  const { nodes, equal } = indexed;
  if (type !== "exists" && equal.length > 0) {
    const pairs = equal.map(([one, other]) => `"${one}" and "${other}"`).join(", ");
    return broken(`nodes ${pairs} have the same ${properties.join(", ")}`);
  }
  if (type === "unique" || nodes === source.countNodes(label)) return "holds";
  const [id, missing] = await findIncomplete(source, constraint, pause);
  return broken(`node "${id}" has no ${missing}`);
}

async function findIncomplete(
  source: GraphSource,
  { label, properties }: SchemaDefinition,
  pause: () => Promise<void>,
): Promise<readonly [id: string, property: string]> {
  for (let after = ""; ; ) {
    const nodes = source.nodesByLabel(label, { after, limit: PAGE });
    for (const { id, properties: text } of nodes) {
      const values = JSON.parse(text);
      const missing = properties.find((name) => (values[name] ?? null) === null);
      if (missing !== undefined) return [id, missing];
    }
    after = nodes.at(-1)?.id ?? after;
    await pause();
  }
}
