/**
 * SQL that gives a node a label entry which its record lacks. For a new label it uses the key that
 * the next token will get, so a write that adds the label collides with the entry.
 */
export function strayLabelEntry(label: string, nodeId: string): string {
  const known = `SELECT key FROM tokens WHERE kind = 'label' AND name = '${label}'`;
  const next = "SELECT coalesce(max(key), 0) + 1 FROM tokens";
  return `INSERT INTO node_labels
    SELECT coalesce((${known}), (${next})), key, id FROM nodes WHERE id = '${nodeId}'`;
}
