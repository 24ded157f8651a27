export const DEFINITION_TYPES = ["index", "unique", "exists", "key"] as const;

/**
 * A named index or constraint. `unique`: no two nodes with the label have the same values.
 * `exists`: every node with the label has the properties. `key`: both.
 */
export interface SchemaDefinition {
  readonly name: string;
  readonly type: (typeof DEFINITION_TYPES)[number];
  readonly label: string;
  readonly properties: readonly string[];
}
