import { type SeededRandom, seededRandom } from "../../../pkg/simulation/index.ts";
import { CYPHER_FAMILIES } from "./cypher-families.ts";
import type { Family } from "./family.ts";
import {
  BEGIN,
  COMMIT,
  type Language,
  LEADER_CHANGE,
  LEVELS,
  ROLLBACK,
  type Schedule,
  type Step,
  type Topology,
  type Transaction,
} from "./schedule.ts";
import { SQL_FAMILIES } from "./sql-families.ts";

export function familiesOf(language: Language, topology: Topology): readonly Family[] {
  const families = language === "sql" ? SQL_FAMILIES : CYPHER_FAMILIES;
  return families.filter((family) => topology !== "http" || family.httpWrite !== undefined);
}

/** The same arguments always give the same schedule. */
export function generateSchedule(seed: number, language: Language, topology: Topology): Schedule {
  const random = seededRandom(`${language} ${topology} ${seed}`);
  const family = random.pick(familiesOf(language, topology));
  const level = language === "sql" ? random.pick(family.levels ?? LEVELS) : "READ COMMITTED";
  const setup = family.setup(random);
  const count = random.pick([2, 2, 3]);
  const firstNode = random.below(2);
  const transactions = Array.from({ length: count }, (_, index): Transaction => {
    const httpWrite = topology === "http" && index === count - 1 && family.httpWrite?.(random);
    const steps = httpWrite ? [httpWrite] : enclose(random, family.body(random, index), index);
    if (topology === "one-node" || topology === "http") return { node: 0, steps };
    const node = topology === "two-nodes" ? (firstNode + index) % 2 : random.below(2);
    return { node: node as 0 | 1, steps };
  });
  const order: Schedule["order"][number][] = interleave(random, transactions);
  if (topology === "leader-change")
    order.splice(2 + random.below(order.length - 2), 0, LEADER_CHANGE);
  const { name, inspection } = family;
  return { seed, language, topology, family: name, level, setup, transactions, order, inspection };
}

/** The first transaction is always explicit, so that every schedule has steps to interleave. */
function enclose(random: SeededRandom, body: readonly Step[], index: number): readonly Step[] {
  if (index > 0 && body.length === 1 && random.below(4) === 0) return body;
  return [BEGIN, ...body, random.below(8) === 0 ? ROLLBACK : COMMIT];
}

/** Half of the orders keep all explicit transactions open to the end, which maximizes conflicts. */
function interleave(random: SeededRandom, transactions: readonly Transaction[]): number[] {
  const endsLast = random.below(2) === 0;
  const early: number[] = [];
  const late: number[] = [];
  for (const [index, { steps }] of transactions.entries()) {
    for (const { kind } of steps)
      (endsLast && (kind === "commit" || kind === "rollback") ? late : early).push(index);
  }
  return [...random.shuffle(early), ...random.shuffle(late)];
}
