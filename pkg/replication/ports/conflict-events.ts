/** A conflict between regions has opened or ended. */
export type ConflictChange = {
  /** The conflict's id, which `resolveConflict` takes. */
  readonly id: string;
  /** The entity, such as `n:ID` for a node or `e:ID` for an edge. */
  readonly key: string;
  /** The field in conflict, such as `property:NAME`. */
  readonly field: string;
  /** The type of conflict, such as `value` or `update_delete`. */
  readonly conflict: string;
} & (
  | { readonly kind: "conflict" }
  /** The list of ended conflicts has the losing values. */
  | { readonly kind: "conflict_ended"; readonly how: "overwritten" | "resolved" }
);

/** An event of mode `multi_region`, which each node emits after it has applied the write. */
export type ConflictEvent = { readonly at: number } & (
  | ConflictChange
  /** Events may have been lost, in a burst or to a snapshot. List the conflicts instead. */
  | { readonly kind: "conflicts_missed" }
);

export function isConflictEvent(event: { readonly kind: string }): event is ConflictEvent {
  const { kind } = event;
  return kind === "conflict" || kind === "conflict_ended" || kind === "conflicts_missed";
}
