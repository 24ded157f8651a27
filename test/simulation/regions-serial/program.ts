import { type SeededRandom, seededRandom } from "../../support/index.ts";
import { commuting, type Statement, THEMES } from "./statements.ts";

export const STRATEGIES = ["last_write_wins", "first_write_wins", "manual"] as const;

/** Regions are partitioned from each other, except at `pull` and `heal`. */
export type Step = { readonly region: number } & (
  | { readonly kind: "write"; readonly statement: Statement }
  | { readonly kind: "pull"; readonly from: number }
  | { readonly kind: "heal" | "restart" | "collect" }
);

export interface Program {
  /** A `pair` is one statement in each of two regions. */
  readonly kind: "pair" | "commuting" | "general";
  readonly strategy: (typeof STRATEGIES)[number];
  /** The offset of each region's wall clock. */
  readonly skewsMs: readonly number[];
  readonly steps: readonly Step[];
}

export function generateProgram(seed: number): Program {
  const random = seededRandom(`serial/${seed}`);
  const kind = random.pick(["pair", "commuting", "general", "general", "general"] as const);
  const count = 2 + random.below(2);
  const skewsMs = Array.from({ length: count }, () => random.pick([0, 0, 25, -5_000, 60_000]));
  const first = random.pick(THEMES);
  const themes = [first, first, random.pick(THEMES)];
  const steps: Step[] = [];
  const writes = kind === "pair" ? 2 : 3 + random.below(4);
  for (let at = 0; at < writes; at += 1) {
    const region = kind === "pair" ? at : random.below(count);
    const choices = kind === "commuting" ? commuting(random, region) : random.pick(themes)(random);
    steps.push({ kind: "write", region, statement: random.pick(choices) });
    if (kind !== "pair") steps.push(...events(random, count));
  }
  return {
    kind,
    strategy: STRATEGIES[seed % STRATEGIES.length] as Program["strategy"],
    skewsMs,
    steps,
  };
}

function events(random: SeededRandom, count: number): readonly Step[] {
  const region = random.below(count);
  const from = (region + 1 + random.below(count - 1)) % count;
  const roll = random.below(10);
  if (roll < 2) return [{ kind: "pull", region, from }];
  if (roll < 3)
    return [
      { kind: "heal", region },
      { kind: "collect", region },
    ];
  return roll < 4 ? [{ kind: "restart", region }] : [];
}

export function describeProgram({ kind, strategy, skewsMs, steps }: Program): string {
  const lines = steps.map((step) => {
    if (step.kind !== "write")
      return `${step.region}: ${step.kind} ${"from" in step ? step.from : ""}`;
    const { statement } = step;
    if ("operations" in statement) return `${step.region}: ${JSON.stringify(statement.operations)}`;
    const text = statement.cypher.replace(/\$(\w+)/g, (_, name) =>
      JSON.stringify(statement.parameters?.[name]),
    );
    return `${step.region}: ${text}`;
  });
  return [`${kind}, ${strategy}, skews ${skewsMs}`, ...lines].join("\n  ");
}
