import type { JsonObject, JsonValue, RegionId } from "../../../base/index.ts";
import { sortNames } from "../../canonical.ts";
import { type Entity, existenceOf } from "../merge/entity.ts";
import { withImpliedRemovals } from "../merge/intents.ts";
import { disagrees, effectiveValue, type Register, type Version } from "../merge/register.ts";
import type { RegionRules } from "../merge/rules.ts";

/** One concurrent version as passed to a resolver. Versions are ordered oldest first. */
export interface ResolverVersion {
  readonly value: JsonValue | null;
  readonly origin: RegionId;
  readonly clock: { readonly ms: number; readonly counter: number };
}

/**
 * Merges concurrent versions into one value. Every node of every region calls it independently, so
 * it must be deterministic: no clock, randomness or I/O. If it throws, the latest version wins.
 */
export type Resolver = (place: {
  readonly key: string;
  readonly property: string;
  readonly versions: readonly ResolverVersion[];
}) => JsonValue;

/**
 * Selects the winner among concurrent versions of a field. With `manual`, the latest version is
 * visible until an operator resolves the conflict.
 */
export type Strategy =
  "last_write_wins" | "first_write_wins" | "manual" | { readonly resolve: Resolver };

/** The merged value of an entity, as readers see it. */
export interface Image {
  readonly labels: readonly string[];
  readonly properties: JsonObject;
  readonly shape?: JsonValue | undefined;
}

/**
 * Picks the winner among concurrent versions by the configured strategy. It only reads: all
 * concurrent versions stay stored, so changing the strategy loses nothing.
 */
export class ConflictResolver {
  readonly strategy: Strategy;
  readonly #rules: RegionRules;

  constructor(strategy: Strategy, rules: RegionRules) {
    this.strategy = strategy;
    this.#rules = rules;
  }

  /** The concurrent versions of one field, with the winner first. */
  ranked(register: Register): readonly Version[] {
    const sign = this.strategy === "first_write_wins" ? 1 : -1;
    return [...register.versions].sort((a, b) => sign * this.#rules.compare(a, b));
  }

  winner(register: Register): Version | undefined {
    return register.versions.length < 2 ? register.versions[0] : this.ranked(register)[0];
  }

  /** An edge that is alive, as a detached one is, is visible only while its endpoints are. */
  isAlive(entity: Entity): boolean {
    const value = this.winner(existenceOf(entity))?.value;
    return value === true || value === null;
  }

  /** A write that added the label wins. The strategy decides among all others. */
  labelWinner(register: Register): Version | undefined {
    return (
      register.versions.find(({ value, guarded }) => value === true && !guarded) ??
      this.winner(register)
    );
  }

  /** The merged value of the entity, ignoring whether it is deleted. */
  image(stored: Entity): Image {
    const entity = withImpliedRemovals(stored);
    const labels: string[] = [];
    for (const [label, register] of entity.labels) {
      if (this.labelWinner(register)?.value === true) labels.push(label);
    }
    const properties: Record<string, JsonValue> = {};
    for (const name of sortNames([...entity.properties.keys()])) {
      const value = this.property(entity.key, name, entity.properties.get(name) as Register);
      if (value === undefined) continue;
      if (name !== "__proto__") properties[name] = value;
      else
        Object.defineProperty(properties, name, {
          value,
          enumerable: true,
          writable: true,
          configurable: true,
        });
    }
    sortNames(labels);
    const shape = this.winner(entity.shape)?.value;
    return shape === undefined ? { labels, properties } : { labels, properties, shape };
  }

  property(key: string, name: string, register: Register): JsonValue | undefined {
    const { versions: all, runs } = register;
    if (all.length === 1 && runs === undefined) return all[0]?.value;
    const fallback = () => effectiveValue(register, this.winner(register));
    if (typeof this.strategy === "string" || !disagrees(register)) return fallback();
    const versions = [...register.versions]
      .sort((a, b) => this.#rules.compare(a, b))
      .map((version) => ({
        value: effectiveValue(register, version) ?? null,
        origin: version.origin,
        clock: { ms: version.ms, counter: version.counter },
      }));
    try {
      return this.strategy.resolve({ key, property: name, versions });
    } catch {
      return fallback();
    }
  }
}
