import type { Key } from "../../../storage/keyed-graph.ts";
import { EdgeValue, type Value, type ValueMap } from "../../../storage/values/index.ts";
import type { WriteSet } from "./write-set.ts";

/** What many entities have in common. */
export interface ColumnShape {
  /** The labels of a node, or the type of a relationship. */
  readonly names: readonly string[];
  readonly keys: readonly string[];
}

/** New nodes or new relationships, without an object for each. */
export class EntityColumns {
  readonly shapes: ColumnShape[] = [];
  readonly ids: string[] = [];
  /** For each entity, the position of its shape. */
  readonly shapeOf: number[] = [];
  /** For each entity, one value for each key of its shape. */
  readonly values: Value[] = [];
  readonly #positions = new Map<string, number>();

  /** @param properties - without nulls */
  add(id: string, names: readonly string[], properties: ValueMap): void {
    this.shapeOf.push(this.#positionOf(names, properties));
    this.ids.push(id);
    for (const value of properties.values()) this.values.push(value);
  }

  /** @param isWanted - selects the properties that `visit` gets */
  forEach(
    visit: (id: string, names: readonly string[], properties: ValueMap, row: number) => void,
    isWanted: (key: string) => boolean = () => true,
  ): void {
    let at = 0;
    for (let row = 0; row < this.ids.length; row += 1) {
      const { names, keys } = this.shapes[this.shapeOf[row]!]!;
      const properties = new Map<string, Value>();
      for (const key of keys) {
        if (isWanted(key)) properties.set(key, this.values[at] as Value);
        at += 1;
      }
      visit(this.ids[row]!, names, properties, row);
    }
  }

  #positionOf(names: readonly string[], properties: ValueMap): number {
    const previous = this.shapeOf.at(-1);
    if (previous !== undefined && hasShape(this.shapes[previous]!, names, properties))
      return previous;
    const shape = { names, keys: [...properties.keys()] };
    const text = JSON.stringify(shape);
    const position = this.#positions.get(text) ?? this.shapes.push(shape) - 1;
    this.#positions.set(text, position);
    return position;
  }
}

function hasShape(shape: ColumnShape, names: readonly string[], properties: ValueMap): boolean {
  if (shape.keys.length !== properties.size || shape.names.length !== names.length) return false;
  let at = 0;
  for (const key of properties.keys()) if (key !== shape.keys[at++]) return false;
  return shape.names.every((name, position) => name === names[position]);
}

/**
 * The entities of a columnar CREATE. They stand in for a write set, which is empty meanwhile, and no
 * operator can read them. The node in row `n` has the key `~n`.
 */
export class CreationColumns {
  readonly nodes = new EntityColumns();
  readonly edges = new EntityColumns();
  /** For each relationship, the keys of its source and its target. */
  readonly endKeys: Key[] = [];
  /** The ids of the same nodes. */
  readonly endIds: string[] = [];

  get length(): number {
    return this.nodes.ids.length + this.edges.ids.length;
  }

  /** The distinct ids of the stored nodes that gain a relationship. */
  storedEnds(): string[] {
    const seen = new Set<Key>();
    return this.endIds.filter((_, at) => {
      const key = this.endKeys[at]!;
      return key > 0 && seen.size < seen.add(key).size;
    });
  }

  /** Creates the entities in a write set that is still on the statement's snapshot. */
  copyTo(writeSet: WriteSet): void {
    const { endKeys, endIds } = this;
    const created: Key[] = [];
    this.nodes.forEach((id, labels, properties) => {
      created.push(writeSet.createNode(id, labels, properties).key);
    });
    const keyAt = (at: number): Key => (endKeys[at]! < 0 ? created[~endKeys[at]!]! : endKeys[at]!);
    this.edges.forEach((id, [type], properties, row) => {
      const edge = new EdgeValue(id, type!, endIds[2 * row]!, endIds[2 * row + 1]!, properties);
      writeSet.createEdge(edge, keyAt(2 * row), keyAt(2 * row + 1));
    });
  }
}
