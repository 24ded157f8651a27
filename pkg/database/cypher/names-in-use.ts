import type { QuerySource } from "../../storage/graph-source.ts";
import { CYPHER_LIMITS } from "./limits.ts";
import { nearest } from "./nearest.ts";
import type { Notice } from "./notices.ts";

/**
 * Checks whether the labels, relationship types and property keys in a query exist in the graph,
 * and suggests corrections for those that do not.
 */
export class NamesInUse {
  readonly #source: QuerySource;
  /** Whether the graph is small enough to scan for a property. */
  readonly #isSmall: boolean;

  constructor(source: QuerySource) {
    this.#source = source;
    const entities = source.countNodes() + source.countEdges();
    this.#isSmall = entities <= CYPHER_LIMITS.nameCheckEntitiesMax;
  }

  /**
   * Whether the graph contains the label, type or property that a warning is about.
   * @returns undefined if the graph is too large to check
   */
  has({ kind, subject }: Notice): boolean | undefined {
    const source = this.#source;
    if (kind === "UnknownLabel") return source.countNodes(subject) > 0;
    if (kind === "CartesianProduct") return false;
    if (kind === "UnknownType") return source.countEdges(subject) > 0;
    return this.#isSmall ? source.usesProperty(subject) : undefined;
  }

  nearest({ kind, subject }: Notice): string | undefined {
    const source = this.#source;
    if (kind === "UnknownLabel") return nearest(subject, source.labels());
    if (kind === "UnknownType") return nearest(subject, source.edgeTypes());
    return kind === "UnknownProperty" ? nearest(subject, source.propertyKeys()) : undefined;
  }
}
