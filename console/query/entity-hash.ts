const STATEMENTS = {
  node: (id: string) => `MATCH (n) WHERE elementId(n) = ${id} RETURN n`,
  relationship: (id: string) => `MATCH path = ()-[r]->() WHERE elementId(r) = ${id} RETURN path`,
} as const;

/** The URL fragment that shows one entity in the Query view. */
export const entityHash = (kind: keyof typeof STATEMENTS, id: string): string =>
  `#query?${new URLSearchParams({ [kind]: id })}`;

/** The statement that such a fragment stands for; undefined for any other. */
export function statementOfHash(hash: string): string | undefined {
  const parameters = new URLSearchParams(/^#query\?(.*)/.exec(hash)?.[1]);
  for (const [kind, statement] of Object.entries(STATEMENTS)) {
    const id = parameters.get(kind);
    if (id !== null) return statement(JSON.stringify(id));
  }
  return undefined;
}
