/** Runs Cypher statements in order. @throws Error with the index of the statement that failed */
export async function fill(http: string, statements: readonly string[] = []): Promise<void> {
  for (const [at, statement] of statements.entries()) {
    const response = await fetch(`${http}/query`, {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: JSON.stringify({ statement }),
    });
    const { detail } = (await response.json()) as { readonly detail?: string };
    if (!response.ok) throw new Error(`cypher[${at}]: ${detail}`);
  }
}
