/**
 * How log entries are applied may change only with the format level: a log entry raises it, so that
 * every node changes at the same entry. Who changes how something is applied adds a row here, asks
 * `isInForce` where it is applied, and leaves the old way as it is below that level.
 */
export const APPLIES_FROM = {
  /** `touch_node` and `touch_edge`. */
  touch: 2,
  /** `check`. */
  check: 2,
  /** `note`. */
  note: 2,
  /** Map keys that begin with `$`: tagged values, and people's own keys. */
  dollarKeys: 2,
  /** What a value holds is data: any key inside it, and any number that a double holds. */
  anyData: 2,
  /** A remembered request keeps a sum of its bytes, by which another one under its id is refused. */
  requestSums: 2,
  /** `STORAGE_LIMITS.changedCharsMax`. */
  changesBound: 2,
  /** `create_schema` and `drop_schema`: named indexes and constraints. */
  schema: 2,
  /** New indexes are filled beside later entries: older programs would take them for whole. */
  gradualIndexes: 2,
  /** Commands that change rows of SQL tables. */
  tables: 2,
  /** Indexes and constraints replicate between regions; violations are listed as conflicts. */
  regionSchema: 3,
  /** A constraint rejects only the violations that a command adds, not those that it finds. */
  existingViolations: 3,
  /** A constraint on the label `P` does not apply to the label `a"P`. */
  wholeLabels: 3,
} as const;

export type LevelFeature = keyof typeof APPLIES_FROM;

/** Of stores that the first release wrote; those files do not name a level. */
export const LEVEL_FIRST = 1;

/** What this program can apply at most; new clusters begin with it. */
export const LEVEL_NEWEST = Math.max(...Object.values(APPLIES_FROM));

export function isInForce(feature: LevelFeature, level: number): boolean {
  return level >= APPLIES_FROM[feature];
}
