import type { ImportRun } from "../import/import-run.ts";

const STRING = /'(?:\\.|[^'\\])*'|"(?:\\.|[^"\\])*"/g;
const CREATED_LABEL = /\b(?:CREATE|MERGE)\s*\(\s*\w*\s*(:\s*(?:`[^`]+`|[\p{L}\p{N}_]+))/iu;

/** Nodes and relationships that a script has created, less those that it has deleted. */
export interface Growth {
  readonly nodes: number;
  readonly relationships: number;
}

/** A lower bound of the entities that the statements before a checkpoint have left in the graph. */
export class ExpectedEntities {
  readonly growth: Growth;
  readonly #labelled = new Map<string, number>();

  constructor(growth: Growth) {
    this.growth = growth;
  }

  add(statement: string): void {
    const code = statement.replace(STRING, "''");
    if (/\b(DELETE|REMOVE)\b/i.test(code)) this.#labelled.clear();
    else if (
      /^(CREATE|MERGE|UNWIND\s*\[\s*[^\s\]])/i.test(code) &&
      !/\b(MATCH|WHERE)\b/i.test(code)
    ) {
      const label = CREATED_LABEL.exec(code)?.[1];
      if (label === undefined) return;
      const count = this.#labelled.get(`(${label})`) ?? 0;
      this.#labelled.set(`(${label})`, /\bMERGE\b/i.test(code) ? Math.max(1, count) : count + 1);
    }
  }

  async arePresent(run: ImportRun): Promise<boolean> {
    const bounds = new Map([
      ["()", this.growth.nodes],
      ["()-->()", this.growth.relationships],
      // A statement that was skipped as bad has created nothing.
      ...(run.options.skipBadRows ? [] : this.#labelled),
    ]);
    for (const [pattern, bound] of bounds) {
      if (bound <= 0) continue;
      const [row] = await run.query(`MATCH ${pattern} RETURN count(*)`);
      if (Number(row?.[0]) < bound) return false;
    }
    return true;
  }
}
