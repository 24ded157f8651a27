import type { JsonValue } from "../../../base/index.ts";
import { storedName } from "../../../storage/values/stored.ts";
import { RecordError, shown } from "../errors.ts";
import { type EntityRecord, type GraphInput, isEntity, prefixOf } from "../import/graph-input.ts";
import { isTemporal } from "../import/untyped-values.ts";
import { KeySet } from "../key-set.ts";
import { parseText } from "../typed-text.ts";
import type { IdGroup } from "./graph-input.ts";
import { isCanonicalInteger } from "./numbers.ts";
import { StoredColumn } from "./stored-column.ts";

const OPERATION_CHARS = 100;

/** The distinct endpoints of one label that some relationships have, as nodes. */
export class EndpointInput implements GraphInput {
  readonly kinds = ["node"] as const;
  readonly size: number;
  readonly impliedGroup: IdGroup;
  readonly idColumn: GraphInput["idColumn"];
  readonly #inputs: readonly GraphInput[];
  readonly #stored: StoredColumn | undefined;
  readonly #hasTemporalKeys: boolean;
  #type: "long" | "string" | undefined;

  /** @param examples - one stored key of each type */
  constructor(group: IdGroup, inputs: readonly GraphInput[], examples?: readonly JsonValue[]) {
    this.impliedGroup = group;
    const { label, property } = group;
    this.idColumn = property === undefined ? undefined : { label, property };
    this.#inputs = inputs;
    const name = property ?? "id";
    this.#stored =
      examples &&
      new StoredColumn({
        name,
        key: storedName(name),
        owner: label,
        examples,
        inferred: "string",
        hasNullMarkers: false,
        use: "id",
        style: { decimal: "." },
      });
    this.#hasTemporalKeys = examples?.every(isTemporal) ?? false;
    this.size = inputs.reduce((sum, { size }) => sum + size, 0);
  }

  *read(): Generator<EntityRecord> {
    const { label, property = "id" } = this.impliedGroup;
    const labels = label === "" ? [] : [label];
    const seen = new KeySet();
    try {
      for (const [{ file, line }, value, typed] of this.#values()) {
        if (!seen.add(0, value)) continue;
        const key = this.#keyOf(value, typed);
        const properties = { [storedName(property)]: key ?? value };
        // Only a missing endpoint reaches this check.
        const reject = (): never => {
          throw new RecordError(
            `the stored keys of ${label} do not decide the type of the new endpoint ${shown(value)}: import that node with --nodes`,
          );
        };
        const chars = OPERATION_CHARS + 2 * value.length;
        yield {
          file,
          line,
          chars,
          put: { op: "put_node", id: prefixOf(label) + value, labels, properties },
          retype: key === undefined ? reject : undefined,
        };
      }
    } finally {
      seen.close();
    }
  }

  /** @returns undefined if the stored keys leave the type in doubt */
  #keyOf(text: string, typed: JsonValue | undefined): JsonValue | undefined {
    if (typed !== undefined && !(typeof typed === "string" && this.#hasTemporalKeys)) return typed;
    if (this.#stored) return this.#stored.read(text).value;
    this.#type ??= this.#inferType();
    return parseText(text, this.#type, {});
  }

  #inferType(): "long" | "string" {
    if (this.impliedGroup.hasStringIds) return "string";
    for (const [, value] of this.#values()) if (!isCanonicalInteger(value)) return "string";
    return "long";
  }

  *#values(): Generator<readonly [EntityRecord, text: string, typed: JsonValue | undefined]> {
    const { label } = this.impliedGroup;
    for (const input of this.#inputs) {
      const sides = (["from", "to"] as const).filter(
        (side) => input.endpoints?.[side].label === label,
      );
      for (const record of sides.length > 0 ? input.read("relationship") : [])
        if (isEntity(record) && record.put.op === "put_edge")
          for (const side of sides)
            yield [
              record,
              record.put[side].slice(prefixOf(label).length),
              record.endpointKeys?.[side],
            ];
    }
  }
}
