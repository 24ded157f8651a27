import { CypherEngine, CypherError } from "../../../pkg/database/cypher/index.ts";
import { Session } from "./session.ts";

/** The seed corpus, which covers every clause. */
const CORPUS = [
  "MATCH (a:A)-[r:T*1..2]->(b) WHERE a.v > 1 AND NOT b:B RETURN a.name AS n, count(*) ORDER BY n DESC SKIP 1 LIMIT 2",
  "MATCH p = shortestPath((a:A)-[*..4]-(b:B)) RETURN nodes(p), length(p)",
  "OPTIONAL MATCH (n:Nope) WITH n, [x IN [1, 2, 3] WHERE x % 2 = 1 | x * 2] AS l UNWIND l AS x RETURN *",
  "CREATE (n:N {v: 1})-[:R {w: 2.5}]->(m) SET m.x = n.v, m:Q REMOVE n.v RETURN n, m",
  "MERGE (n:A {name: 'a'}) ON CREATE SET n.c = 1 ON MATCH SET n += {m: 2} RETURN n",
  "MATCH (n) DETACH DELETE n RETURN count(n)",
  "MATCH (n) WHERE EXISTS { (n)-->(m) WHERE m.v = 1 } RETURN COUNT { (n)--() }, [(n)-->(m) | m.name]",
  "UNWIND range(1, 3) AS x CALL { WITH x RETURN x + 1 AS y UNION RETURN 2 AS y } RETURN x, collect(DISTINCT y)",
  "FOREACH (x IN [1, 2] | CREATE (:F {x: x}) SET x.y = 1)",
  "RETURN CASE 1 WHEN 1 THEN 'a' ELSE null END, all(x IN [1] WHERE x > 0), reduce(s = 0, x IN [1, 2] | s + x)",
  "WITH date('2020-01-31') AS d RETURN d + duration({months: 1}), d.year, duration.between(d, date())",
  "MATCH (n:A) RETURN n {.name, v: n.v, .*}, $p, n['na' + 'me'], {a: 1}.a, [1, 2, 3][0..2]",
];

/** Tokens that mutations insert. */
const FRAGMENTS = (
  "( ) [ ] { } , . : | & ! - -> <- <> = + * / % ^ .. 1 -1 0 1.5 'a' '' null true n m x $p * MATCH " +
  "WHERE WITH RETURN CREATE MERGE SET DELETE REMOVE UNWIND AS ORDER BY SKIP LIMIT DISTINCT OPTIONAL " +
  "CALL EXISTS COUNT COLLECT UNION ALL IN IS NOT NULL AND OR XOR CASE WHEN THEN ELSE END count(*) " +
  "collect(n) size( date( duration( range(1,3) [1,2] {a:1} (n) (n)-->(m) -[r*1..2]- shortestPath( " +
  '" ` \\ \n # 💥 é 9999999999999999999 1e999 FOREACH reduce(s=0, any(x'
).split(" ");

/** A seeded query fuzzer: the same seed produces the same queries. */
export class QueryFuzzer {
  readonly corpus: readonly string[];
  #state: number;

  constructor(corpus: readonly string[], seed: number) {
    this.corpus = corpus;
    this.#state = (seed % 2_147_483_646) + 1;
  }

  below(limit: number): number {
    this.#state = (this.#state * 48_271) % 2_147_483_647;
    return this.#state % limit;
  }

  #pick<T>(items: readonly T[]): T {
    return items[this.below(items.length)] as T;
  }

  /** Returns a mutated query. Three in four mutations try to keep the syntax valid. */
  next(): string {
    return this.below(4) === 0 ? this.#broken() : this.#altered();
  }

  /** Splices in clauses from other queries, and replaces tokens with others of the same class. */
  #altered(): string {
    const clauses = this.#clauses();
    const count = this.below(3);
    for (let left = count; left > 0; left -= 1) {
      const others = this.#clauses();
      clauses.splice(this.below(clauses.length), this.below(2), this.#pick(others));
    }
    const tokens = clauses.join(" ").match(TOKENS) ?? [];
    for (let left = this.below(5); left > 0; left -= 1) {
      const at = this.below(tokens.length);
      const group = CLASSES.find((words) => words.includes(tokens[at] as string));
      if (group !== undefined) tokens[at] = this.#pick(group);
      else if (/^[\d.]+$/.test(tokens[at] as string)) tokens[at] = this.#pick(OPERANDS);
    }
    return tokens.join("");
  }

  #clauses(): string[] {
    return this.#pick(this.corpus).split(
      /\s+(?=(?:MATCH|OPTIONAL|WITH|RETURN|UNWIND|CREATE|MERGE|SET|DELETE|ORDER|CALL|WHERE)\b)/,
    );
  }

  #broken(): string {
    const parts = this.#pick(this.corpus).split(/(\s+|[()[\]{},.:])/);
    for (let count = this.below(3) + 1; count > 0; count -= 1) {
      const at = this.below(parts.length);
      const kind = this.below(4);
      if (kind === 0) parts.splice(at, 1 + this.below(3));
      else if (kind === 1) parts.splice(at, 0, ` ${this.#pick(FRAGMENTS)} `);
      else if (kind === 2) parts[at] = ` ${this.#pick(FRAGMENTS)} `;
      else parts.splice(at, 0, ...parts.slice(at, at + 1 + this.below(6)));
    }
    return parts.join("");
  }
}

const TOKENS = /[\p{L}_][\w.]*|\d+(?:\.\d+)?|'[^']*'|[<>=]+|\s+|[\s\S]/gu;
const OPERANDS = (
  "0 1 -1 2.5 null true 'a' [] [1,null,'x'] {a:1} {} $p date('2020-02-29') duration('P1M') " +
  "9223372036854775807 (0.0/0.0) datetime() rand() range(0,3) (1/0) point({x:1,y:2})"
).split(" ");
const CLASSES: readonly (readonly string[])[] = [
  ["a", "b", "n", "m", "r", "x", "p", "c", "nodes", "rel"],
  [
    "+",
    "-",
    "*",
    "/",
    "%",
    "^",
    "=",
    "<>",
    "<",
    ">",
    "<=",
    ">=",
    "AND",
    "OR",
    "IN",
    "CONTAINS",
    "=~",
  ],
  [
    "count",
    "collect",
    "sum",
    "avg",
    "min",
    "max",
    "size",
    "labels",
    "type",
    "keys",
    "id",
    "nodes",
    "relationships",
    "length",
    "head",
    "last",
    "tail",
    "reverse",
    "toString",
    "toInteger",
    "toFloat",
    "properties",
    "startNode",
    "abs",
    "sqrt",
    "round",
    "split",
    "substring",
    "date",
    "duration",
    "datetime",
    "date.truncate",
    "duration.between",
    "coalesce",
    "exists",
    "percentileDisc",
    "stDev",
  ],
  ["all", "any", "none", "single"],
  ["DESC", "ASC"],
  ["A", "B", "T", "U", "R", "KNOWS"],
  ["MATCH", "CREATE", "MERGE", "OPTIONAL MATCH"],
  ["SET", "REMOVE", "DELETE", "DETACH DELETE"],
  ["name", "v", "w", "l", "d", "num", "id"],
  ["->", "-", "<-"],
];

const ADVANCES_MAX = 2_000;

/**
 * Runs mutated queries on a small graph, each for a bounded number of steps.
 * @returns the queries that threw anything other than a CypherError
 */
export function findCrashes(seed: number, count: number): readonly string[] {
  const fuzzer = new QueryFuzzer(CORPUS, seed);
  const engine = new CypherEngine();
  const crashes: string[] = [];
  let session = smallGraph(engine);
  for (let at = 0; at < count; at += 1) {
    if (at % 50 === 0) session = smallGraph(engine);
    const query = fuzzer.next();
    try {
      const context = session.context(new Map([["p", 1]]));
      const execution = engine.prepare(query).start(context);
      for (let left = ADVANCES_MAX; left > 0 && execution.advance() !== "end"; left -= 1);
      execution.close();
    } catch (error) {
      if (error instanceof CypherError) continue;
      crashes.push(`${query}\n  ${(error as Error).stack}`);
    }
  }
  return crashes;
}

function smallGraph(engine: CypherEngine): Session {
  const session = new Session(engine);
  session.graph.addIndex("A", "name");
  session.run(
    `CREATE (a:A {name: 'a', v: 1, d: date('2020-01-01')}), (b:B {name: 'b', v: 2.5}), (c:A:B {l: [1, 2]}),
       (a)-[:T {w: 1}]->(b), (b)-[:T]->(c), (c)-[:U]->(a), (a)-[:U]->(a)`,
  );
  return session;
}
