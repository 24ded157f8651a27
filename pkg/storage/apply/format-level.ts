/**
 * The format level at which each feature is enabled.
 *
 * The semantics of applying an entry may change only with the format level. A log entry raises the
 * level, so all replicas switch at the same index. To change the semantics, add a feature here,
 * test it with `isFeatureEnabled`, and keep the old behaviour for the replay of older entries.
 */
export const FEATURE_LEVELS = {
  /** The `touch_node` and `touch_edge` operations, which advance only an entity's version. */
  touch: 2,
  /** The `check` operation, which validates an earlier read. */
  check: 2,
  /** The `note` operation, which stores a string in the command's result. */
  note: 2,
  /**
   * Map keys may begin with `$`, both in user data and in type-tagged values such as
   * `{"$float": "NaN"}`.
   */
  dollarKeys: 2,
  /** Property values may contain any nested key and any finite double. */
  anyData: 2,
  /**
   * The idempotency cache stores each request's checksum, to reject a different request that reuses
   * the same request id.
   */
  requestSums: 2,
  /** The size limit of a write set, `STORAGE_LIMITS.changedCharsMax`, is enforced. */
  changesBound: 2,
  /** `create_schema` and `drop_schema`: named indexes and constraints. */
  schema: 2,
  /**
   * New indexes are backfilled in the background. Older releases would mistake a partly built index
   * for a complete one.
   */
  gradualIndexes: 2,
  /** Commands that change rows of SQL tables. */
  tables: 2,
  /** Indexes and constraints replicate between regions; violations are listed as conflicts. */
  regionSchema: 3,
  /** A constraint rejects only violations that the command introduces, not existing ones. */
  existingViolations: 3,
  /**
   * Constraints compare labels exactly. Lower levels use a substring match, so a constraint on the
   * label `P` wrongly also applies to a label such as `a"P`.
   */
  wholeLabels: 3,
  /** Concurrent read-modify-writes of a property in two regions conflict, even with equal results. */
  guardedWrites: 4,
  /**
   * Indexes and constraints on relationships, property type constraints, and the type of an index.
   * Constraints are checked in the order of their names.
   */
  extendedSchema: 5,
  /** Vector and full-text indexes. */
  searchIndexes: 6,
  /** SQL rows hold exact `numeric` values and NaN, and their indexes may declare a collation. */
  exactNumerics: 6,
  /** Commands hold lists of floats in binary, and the store adds a checksum to such records. */
  packedVectors: 6,
  /** Commands that change users, and the replication of users between regions. */
  users: 7,
  /** Logs, snapshots, peer messages and backups identify the history that they belong to. */
  historyIdentity: 8,
  /** A user command may have version preconditions, which a salvage replay adds. */
  userGuards: 8,
  /** The first drop of a user leaves a record. */
  droppedUsers: 8,
  /** Regions replicate what a command wrote instead of the difference that it made. */
  writeIntents: 8,
  /** A command that only creates entities may have a compact form, without results. */
  creationBatches: 8,
  /** Regions list a conflict if two of them consume the same entity, label or count. */
  consumption: 9,
  /** A region merges the state of another that no longer retains the changes which it lacks. */
  stateMerge: 9,
  /** A command is bounded by its size, and may have more than `STORAGE_LIMITS.operationsMax` operations. */
  largeCommands: 11,
  /** In a command marked `readable`, a value that is written back unchanged keeps its type. */
  keptTypes: 14,
  /** A conflict's resolution with the value null removes the property. */
  nullResolutions: 14,
  /** Regions list a conflict if two of them change an entity under preconditions. */
  preconditionClaims: 14,
  /** In a command marked `keepsFloats`, an integer that equals the stored float keeps that type. */
  keptFloats: 15,
  /**
   * Under `manual`, only its own resolution ends a conflict. A resolution may keep the current data,
   * cover a whole entity or assign a tagged value, and reports whether it changed the data.
   */
  explicitResolutions: 15,
  /** A conflict with a deletion lists and records the entity as its region wrote it. */
  ownVersions: 15,
} as const;

export type LevelFeature = keyof typeof FEATURE_LEVELS;

/** The format level of stores written by the first release, which did not record a level. */
export const LEVEL_FIRST = 1;

export { LEVEL_FLOOR, LEVEL_NEWEST } from "../../replication/ports/format-level.ts";

export function isFeatureEnabled(feature: LevelFeature, level: number): boolean {
  return level >= FEATURE_LEVELS[feature];
}
