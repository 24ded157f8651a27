import type { JsonValue } from "../../../base/index.ts";
import type { ClosedConflict } from "../conflicts/conflict.ts";
import type { ClockReading } from "./hlc.ts";
import type { CounterRun } from "./register.ts";
import type { Dot, VersionVector } from "./version-vector.ts";

/**
 * The replicated effect of one command. The region that accepted the write sends it to the others.
 */
export interface Change extends Dot, ClockReading {
  /** Causal context: the writing region's version vector at the time of the write. */
  readonly seen: VersionVector;
  readonly entities: readonly EntityChange[];
  /**
   * Conflicts that this write resolved, because its region had observed all the conflicting
   * versions.
   */
  readonly closed: readonly ClosedConflict[];
}

/** The effect of a change on one entity. Fields that are not listed stay unchanged. */
export interface EntityChange {
  readonly key: string;
  readonly existence: boolean;
  /**
   * True if the write recreates a deleted entity. Field versions from before the delete are then
   * dropped if the writer had observed them.
   */
  readonly fresh?: boolean | undefined;
  /** The edge is deleted because an endpoint is. */
  readonly detached?: true | undefined;
  /** The update leaves the entity's existence, which is in conflict, as it is. */
  readonly keepsExistence?: true | undefined;
  /** The properties that may depend on the entity's previous version; true for all of them. */
  readonly guarded?: true | ReadonlySet<string> | undefined;
  /** The labels that were removed, or set while present. The strategy decides between such writes. */
  readonly rankedLabels?: ReadonlySet<string> | undefined;
  readonly intents?: readonly IntentWrite[] | undefined;
  readonly shape?: JsonValue | undefined;
  readonly labels: readonly (readonly [label: string, present: boolean])[];
  readonly properties: readonly PropertyWrite[];
  readonly runs: readonly (readonly [property: string, run: CounterRun])[];
}

/** A version for the register of an `Intent`. */
export type IntentWrite = readonly [name: string, value?: JsonValue, isGuarded?: boolean];

export interface PropertyWrite {
  readonly name: string;
  /** undefined removes the property. */
  readonly value: JsonValue | undefined;
  readonly contains?: readonly CounterRun[] | undefined;
}
