import type { JsonObject, JsonValue } from "../../../pkg/base/index.ts";
import type { Operation } from "../../../pkg/storage/index.ts";
import type { SeededRandom } from "../../support/index.ts";
import type { Request } from "./replica.ts";

/** What a statement may touch. Each item is a fact (`a x`) or a whole subject (`a`); see `Facts`. */
export interface Footprint {
  readonly assigns?: readonly string[];
  readonly increments?: readonly string[];
  readonly replaces?: readonly string[];
  readonly merges?: readonly string[];
  readonly creates?: readonly string[];
  readonly deletes?: readonly string[];
  /** Values that it depends on, other than the old value of a property that it assigns. */
  readonly reads?: readonly string[];
  /** Subjects of which it writes every entity that it finds. */
  readonly scans?: readonly string[];
  /** Properties that it found absent, and therefore did not increment. */
  readonly misses?: readonly string[];
  /** Entities that it needs. */
  readonly binds?: readonly string[];
}

export type Statement = Request & Footprint;
type Theme = (random: SeededRandom) => readonly Statement[];

/** Every label and type is used once first, because a rollback must not take their ids away. */
export const SETUP: readonly Request[] = [
  {
    cypher:
      "CREATE (n:Page:Web:Cart:Item:On:Off)-[:HAS]->(n)-[:HOLDS]->(n)-[:FRIEND]->(n)-[:LIKES]->(n)",
  },
  { cypher: "MATCH (n) DETACH DELETE n" },
  {
    operations: [
      ...["a", "b", "c"].map(
        (id): Operation => ({ op: "put_node", id, labels: ["On"], properties: { x: 1, y: 1 } }),
      ),
      { op: "put_edge", id: "r", from: "a", to: "b", type: "R", properties: { x: 1, y: 1 } },
      { op: "put_edge", id: "s", from: "b", to: "c", type: "R" },
    ],
  },
];

const NODE = "MATCH (n) WHERE elementId(n) = $n";
const PAIR = `${NODE} MATCH (m) WHERE elementId(m) = $m`;
const EDGE = "MATCH ()-[n]->() WHERE elementId(n) = $n";

/** An integer, or the float that the JavaScript driver sends for it. */
const whole = (random: SeededRandom): JsonValue =>
  random.pick<JsonValue>([1, 1, 2, -1, 0, { $float: 1 }, { $float: 3 }]);

function cypherWith(parameters: JsonObject): (cypher: string, footprint: Footprint) => Statement {
  return (cypher, footprint) => ({ cypher, parameters, ...footprint });
}

const write = (operation: Operation, footprint: Footprint): Statement => ({
  operations: [operation],
  ...footprint,
});

function properties(random: SeededRandom): readonly Statement[] {
  const n = random.pick(["a", "a", "a", "b", "r"]);
  const kind = n === "r" ? "edge" : "node";
  const match = n === "r" ? EDGE : NODE;
  const [p, q] = random.shuffle(["x", "y", "z"]) as [string, string, string];
  const v = random.pick([1, 1, 2, 3, 2.5]);
  const w = random.pick([1, 1, 2]);
  const one = [`${n} ${p}`];
  const both = [...one, `${n} ${q}`];
  const cypher = cypherWith({ n, v, w, k: whole(random), m: "c" });
  return [
    cypher(`${match} SET n.${p} = $v`, { assigns: one }),
    cypher(`${match} SET n.${p} = $v, n.${q} = $w`, { assigns: both }),
    cypher(`${match} SET n += {x: $v, y: $w}`, { assigns: [`${n} x`, `${n} y`] }),
    cypher(`${match} SET n.x = $w, n.y = 3 - $w`, { assigns: [`${n} x`, `${n} y`] }),
    cypher(`${match} SET n = {${p}: $v}`, { replaces: [n] }),
    cypher(`${match} REMOVE n.${p}`, { assigns: one }),
    cypher(`${match} SET n.${p} = n.${p} * 2`, { assigns: one }),
    cypher(`${match} SET n.${p} = n.${p} + $k`, { increments: one }),
    cypher(`${match} SET n.${p} = coalesce(n.${p}, 0) - $k`, { increments: one }),
    cypher(`${match} SET n.${p} = coalesce(n.${p}, 0) + $k, n.${q} = $w`, {
      increments: one,
      assigns: [`${n} ${q}`],
    }),
    cypher(`${match} SET n.${p} = n.${q} + 1`, { assigns: one, reads: [`${n} ${q}`] }),
    cypher(`${match} AND n.x > 0 SET n.x = n.x - 1`, { increments: [`${n} x`], reads: [`${n} x`] }),
    write({ op: `patch_${kind}`, id: n, properties: { [p]: v, [q]: w } }, { assigns: both }),
    write(
      { op: `patch_${kind}`, id: n, properties: { [p]: random.pick([null, true]) } },
      { assigns: one },
    ),
    write({ op: `increment_${kind}`, id: n, property: p, by: w }, { increments: one }),
  ];
}

function labels(random: SeededRandom): readonly Statement[] {
  const [set, removed] = random.shuffle(["On", "Off"]) as [string, string];
  const cypher = cypherWith({ n: "a", m: "b", v: random.pick([1, 2]) });
  return [
    cypher(`${NODE} SET n:${set}`, { assigns: [`a :${set}`] }),
    cypher(`${NODE} REMOVE n:${removed} SET n.x = $v`, { assigns: [`a :${removed}`, "a x"] }),
    cypher(`${NODE} SET n:${set} REMOVE n:${removed}`, { assigns: ["a :On", "a :Off"] }),
    cypher(`${PAIR} SET n.x = $v, m.x = 3 - $v`, { assigns: ["a x", "b x"], binds: ["a", "b"] }),
    write({ op: "patch_node", id: "a", labels: [set] }, { replaces: ["a :On", "a :Off"] }),
  ];
}

function lifecycle(random: SeededRandom): readonly Statement[] {
  const n = random.pick(["a", "a", "b"]);
  const id = random.pick([n, "d"]);
  const edge = random.pick(["r", "t"]);
  const to = random.pick(["b", "c"]);
  const properties = { [random.pick(["x", "z", "w"])]: random.pick([1, 2]) };
  const cypher = cypherWith({ n, m: "c" });
  return [
    cypher(`${NODE} DETACH DELETE n`, { deletes: [n] }),
    cypher(`${PAIR} DETACH DELETE n, m`, { deletes: [n, "c"], binds: [n, "c"] }),
    cypher(`${NODE} SET n.seen = 1`, { assigns: [`${n} seen`] }),
    cypher(`${NODE} SET n = {${random.pick(["z", "w"])}: 1}`, { replaces: [n] }),
    cypherWith({ n: "r" })(`${EDGE} SET n.seen = 1`, { assigns: ["r seen"] }),
    write({ op: "delete_node", id: n, detach: true }, { deletes: [n] }),
    write({ op: "delete_edge", id: "r" }, { deletes: ["r"] }),
    write({ op: "put_node", id, labels: ["On"], properties }, { replaces: [id] }),
    write({ op: "put_node", id: n, properties }, { replaces: [n] }),
    write(
      { op: "put_edge", id: edge, from: "a", to, type: "R", properties },
      { replaces: [edge], binds: ["a", to] },
    ),
  ];
}

function pages(random: SeededRandom): readonly Statement[] {
  const merge = `MERGE (p:${random.pick(["Page:Web", "Web:Page"])} {k: 1})`;
  const cypher = cypherWith({ k: whole(random), v: random.pick([1, 2]) });
  const merges = ["Page"];
  const counts = { merges, increments: ["Page n"] };
  return [
    cypher(merge, { merges }),
    cypher(`${merge} SET p.n = coalesce(p.n, 0) + $k`, counts),
    cypher(`${merge} SET p.n = coalesce(p.n, 0) + 10`, counts),
    cypher(`${merge} ON CREATE SET p.n = $k ON MATCH SET p.n = p.n + $k`, counts),
    cypher(`${merge} ON CREATE SET p.n = 5 SET p.n = p.n + $k`, counts),
    cypher(`${merge} ON CREATE SET p.n = 0 ON MATCH SET p.n = p.n + 1`, counts),
    cypher(`${merge} ON CREATE SET p.first = $v`, { merges }),
    cypher(`${merge} ON MATCH SET p.again = true`, { merges }),
    cypher(`${merge} SET p.list = coalesce(p.list, []) + $v`, { merges, assigns: ["Page list"] }),
    cypher(`${merge} SET p.n = $v`, { merges, assigns: ["Page n"] }),
    cypher("MATCH (p:Page) DELETE p", { scans: merges, deletes: merges }),
    random.pick([
      cypher("CREATE (:Page:Web {k: 1})", { creates: merges }),
      cypher(merge, { merges }),
    ]),
  ];
}

function paths(random: SeededRandom): readonly Statement[] {
  const [n, m] = random.shuffle(["a", "b"]) as [string, string];
  const cypher = cypherWith({ n, m, k: whole(random), item: random.below(1_000_000) });
  const cart = { merges: ["Cart", "HAS"], binds: [n] };
  const binds = [n, m];
  return [
    cypher(`${NODE} MERGE (n)-[:HAS]->(c:Cart) CREATE (c)-[:HOLDS]->(:Item {k: $item})`, {
      ...cart,
      creates: ["HOLDS", "Item"],
    }),
    cypher(`${NODE} MERGE (c:Cart)<-[:HAS]-(n) SET c.n = coalesce(c.n, 0) + $k`, {
      ...cart,
      increments: ["Cart n"],
    }),
    cypher(`${PAIR} MERGE (n)-[:FRIEND]-(m)`, { merges: ["FRIEND"], binds }),
    cypher(`${PAIR} MERGE (n)-[f:FRIEND]-(m) SET f.n = coalesce(f.n, 0) + $k`, {
      merges: ["FRIEND"],
      increments: ["FRIEND n"],
      binds,
    }),
    cypher(`${PAIR} MERGE (n)-[:LIKES]->(m) ON CREATE SET m.likes = coalesce(m.likes, 0) + 1`, {
      merges: ["LIKES"],
      increments: [`${m} likes`],
      binds,
    }),
  ];
}

/** Statements that decide on what they read. */
function decisions(random: SeededRandom): readonly Statement[] {
  const [n, m] = random.shuffle(["a", "b"]) as [string, string];
  const cypher = cypherWith({ n, m });
  return [
    cypher(`${PAIR} AND m.x > 0 SET n.x = 0`, {
      assigns: [`${n} x`],
      reads: [`${m} x`],
      binds: [n, m],
    }),
    cypher(`${NODE} AND n.x > 0 SET n.x = n.x - 1`, { increments: [`${n} x`], reads: [`${n} x`] }),
    cypher(`${NODE} AND n.y = 1 SET n.y = 2`, { assigns: [`${n} y`] }),
    cypher(`${NODE} WITH n, n.y AS old SET n.y = old + 1`, { assigns: [`${n} y`] }),
  ];
}

/** Statements that take effect once, because they remove or change what they look for. */
function consumption(random: SeededRandom): readonly Statement[] {
  const n = random.pick(["a", "a", "b"]);
  const cypher = cypherWith({ n, m: "c" });
  const onEdge = cypherWith({ n: "r", m: random.pick(["b", "c"]) });
  const credit = "SET m.credit = coalesce(m.credit, 0) + 1";
  const credits = { increments: ["c credit"], binds: [n, "c"] };
  const edge = "MATCH (f)-[n]->() WHERE elementId(n) = $n MATCH (m) WHERE elementId(m) = $m";
  return [
    cypher(`${PAIR} ${credit} DETACH DELETE n`, { ...credits, deletes: [n] }),
    cypherWith({ n: "r", m: "c" })(`${edge} DELETE n ${credit}`, {
      increments: ["c credit"],
      deletes: ["r"],
      binds: ["r", "c"],
    }),
    onEdge(`${edge} DELETE n CREATE (f)-[:LIKES]->(m)`, {
      deletes: ["r"],
      creates: ["LIKES"],
      binds: ["r"],
    }),
    cypher(`${PAIR} AND n:On REMOVE n:On ${credit}`, {
      ...credits,
      assigns: [`${n} :On`],
      reads: [`${n} :On`],
    }),
    cypher(`${PAIR} AND NOT n:Off SET n:Off ${credit}`, {
      ...credits,
      assigns: [`${n} :Off`],
      reads: [`${n} :Off`],
    }),
    cypher(`${PAIR} AND n.x > 0 SET n.x = n.x - 1 ${credit}`, {
      ...credits,
      increments: [`${n} x`, "c credit"],
      reads: [`${n} x`],
    }),
    cypher(`${NODE} DETACH DELETE n`, { deletes: [n] }),
    onEdge(`${EDGE} DELETE n`, { deletes: ["r"] }),
  ];
}

export const THEMES: readonly Theme[] = [
  properties,
  properties,
  labels,
  lifecycle,
  lifecycle,
  pages,
  paths,
  decisions,
  consumption,
];

/** Statements that commute with those of every other region, and must therefore list no conflict. */
export function commuting(random: SeededRandom, region: number): readonly Statement[] {
  const own = `own${region}`;
  const v = random.below(3);
  const cypher = cypherWith({ n: "a", v, k: whole(random) });
  return [
    cypher(`${NODE} SET n.${own} = $v`, {}),
    cypher(`${NODE} REMOVE n.${own}`, {}),
    cypher(`${NODE} SET n.x = n.x + $k, n.z = coalesce(n.z, 0.0) - $k`, {}),
    cypher(`MERGE (p:Page {k: 1}) SET p.n = coalesce(p.n, 0) + $k, p.${own} = $v`, {}),
    cypher("MERGE (p:Page {k: 2}) ON CREATE SET p.n = $k ON MATCH SET p.n = p.n + $k", {}),
    cypher("MERGE (p:Page {k: 3}) ON CREATE SET p.n = 7 SET p.n = p.n + $k, p.same = 1", {}),
    write({ op: "patch_edge", id: "r", properties: { [own]: v } }, {}),
    write({ op: "increment_node", id: "a", property: "y", by: v }, {}),
    write({ op: "put_node", id: own, properties: { v } }, {}),
    cypherWith({ n: "s" })(`${EDGE} DELETE n`, {}),
    write({ op: "delete_node", id: "c", detach: true }, {}),
    ...paths(random).slice(0, -1),
  ];
}
