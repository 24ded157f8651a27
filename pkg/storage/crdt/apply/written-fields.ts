import type { JsonValue } from "../../../base/index.ts";
import type { Operation } from "../../graph/graph.ts";
import type { WriteIntent } from "../../graph/write-intent.ts";

/** What the operations of one command wrote to an entity, whether or not that changed it. */
export class WrittenFields {
  readonly assigned: string[] = [];
  /** The incremented properties, each with its initial value if the command gave it one. */
  increments: Map<string, JsonValue | undefined> | undefined;
  intent: WriteIntent | undefined;
  isPut = false;
  replacesProperties = false;
  replacesLabels = false;
  /** The command had a precondition on the entity's version. */
  isGuarded = false;

  add(operation: Extract<Operation, { readonly id: string }>): void {
    const condition = operation.if;
    if (condition !== undefined && "version" in condition && condition.version > 0)
      this.isGuarded = true;
    if ("by" in operation) this.#increment(operation.property, undefined);
    const isPut = operation.op === "put_node" || operation.op === "put_edge";
    const intent = "intent" in operation ? operation.intent : undefined;
    this.isPut ||= isPut;
    if (intent !== undefined) this.#addIntent(intent);
    else {
      this.replacesProperties ||= isPut;
      this.replacesLabels ||= operation.op === "put_node" || "labels" in operation;
    }
    if (this.replacesProperties || !("properties" in operation)) return;
    for (const name in operation.properties) {
      if (intent === undefined || !this.increments?.has(name)) this.assigned.push(name);
    }
  }

  get isEmpty(): boolean {
    const isReplacement = this.replacesProperties || this.replacesLabels;
    return !isReplacement && this.assigned.length === 0 && this.intent === undefined;
  }

  #addIntent(intent: WriteIntent): void {
    this.intent = intent;
    this.replacesProperties ||= intent.replaces === true;
    for (const name of intent.assigned ?? []) this.assigned.push(name);
    for (const [name, initial] of intent.increments ?? []) this.#increment(name, initial);
  }

  #increment(name: string, initial: JsonValue | undefined): void {
    this.increments ??= new Map();
    this.increments.set(name, initial);
  }
}

/** Groups a command's operations by entity key. */
export function writtenFields(operations: readonly Operation[]): Map<string, WrittenFields> {
  const written = new Map<string, WrittenFields>();
  for (const operation of operations) {
    if (!("id" in operation)) continue;
    const key = `${operation.op.endsWith("_node") ? "n" : "e"}:${operation.id}`;
    const fields = written.get(key) ?? new WrittenFields();
    written.set(key, fields);
    fields.add(operation);
  }
  return written;
}
