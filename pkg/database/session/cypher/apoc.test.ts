import * as fc from "fast-check";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { openQueryFixture, type QueryFixture } from "../../../../test/support/query-fixture.ts";
import { systemClock } from "../../../runtime/node/index.ts";

let fixture: QueryFixture;
beforeEach(async () => {
  fixture = await openQueryFixture();
});
afterEach(() => fixture.close());

const rows = (text: string, parameters = {}) => fixture.rows(text, parameters);
const value = async (text: string, parameters = {}) => (await rows(text, parameters))[0]?.[0];

const NODES = 7;
const position = fc.nat(NODES - 1);
const graphs = fc.record({
  labels: fc.array(fc.subarray(["A", "B"]), { minLength: NODES, maxLength: NODES }),
  edges: fc.array(fc.tuple(position, fc.constantFrom("R", "S"), position), { maxLength: 14 }),
});
type Graph = typeof graphs extends fc.Arbitrary<infer T> ? T : never;

function createClause({ labels, edges }: Graph): string {
  const nodes = labels.map((own, i) => `(n${i}${own.map((one) => `:${one}`).join("")} {i: ${i}})`);
  const links = edges.map(([from, type, to], j) => `(n${from})-[:${type} {j: ${j}}]->(n${to})`);
  return `CREATE ${[...nodes, ...links].join(", ")}`;
}

/** Checks seeded random graphs. The first query of `check` runs before or after the graph's commit. */
async function forGraphs(check: (graph: Graph, prefix: string) => Promise<void>): Promise<void> {
  const property = fc.asyncProperty(graphs, fc.boolean(), async (graph, isCommitted) => {
    await rows("MATCH (n) DETACH DELETE n");
    if (isCommitted) await rows(createClause(graph));
    await check(graph, isCommitted ? "" : `${createClause(graph)} WITH 1 AS created `);
  });
  return await fc.assert(property, { seed: 34, numRuns: 20 });
}

describe("path expanders", () => {
  it.each([
    ["{}", "-[*0..]-", "true"],
    ["{bfs: false}", "-[*0..]-", "true"],
    ["{maxLevel: 2.0, relationshipFilter: 'R>'}", "-[:R*0..2]->", "true"],
    ["{minLevel: 1, relationshipFilter: '<'}", "<-[*1..]-", "n <> s"],
    ["{labelFilter: '+A|-B'}", "-[*0..]-", "all(x IN tail(nodes(p)) WHERE x:A&!B)"],
    ["{labelFilter: 'A:B', filterStartNode: true}", "-[*0..]-", "all(x IN nodes(p) WHERE x:A:B)"],
    ["{labelFilter: '>A'}", "-[*1..]-", "n:A AND n <> s"],
    ["{labelFilter: '/A'}", "-[*1..]-", "n:A AND n <> s AND none(x IN nodes(p)[1..-1] WHERE x:A)"],
    ["{denylistNodes: [other]}", "-[*0..]-", "NOT other IN tail(nodes(p))"],
    ["{allowlistNodes: [id(other)]}", "-[*0..]-", "all(x IN tail(nodes(p)) WHERE x = other)"],
    ["{endNodes: elementId(other)}", "-[*1..]-", "n = other"],
  ])("subgraphAll with %s equals the pattern %s where %s", (config, pattern, where) =>
    forGraphs(async (_graph, prefix) => {
      const match = "MATCH (s {i: 0}), (other {i: 1})";
      const found = await rows(`${prefix}${match}
        CALL apoc.path.subgraphAll(s, ${config}) YIELD nodes, relationships
        RETURN apoc.coll.sort([n IN nodes | n.i]), apoc.coll.sort([r IN relationships | r.j])`);
      const bounded = pattern.replace("..]", `..${NODES - 1}]`);
      const expected = await rows(`${match} MATCH p = (s)${bounded}(n) WHERE ${where}
        WITH DISTINCT n ORDER BY n.i WITH collect(n) AS nodes RETURN [n IN nodes | n.i],
        COLLECT { MATCH (a)-[r]->(b) WHERE a IN nodes AND b IN nodes RETURN r.j ORDER BY r.j }`);
      expect(found).toEqual(expected);
    }),
  );

  it.each([
    ["{}", "-[*0..3]-", "true"],
    ["{bfs: false, minLevel: 2, relationshipFilter: 'R>|S>'}", "-[*2..3]->", "true"],
    ["{uniqueness: 'NODE_PATH'}", "-[*0..3]-", "apoc.coll.different(nodes(p))"],
    [
      "{labelFilter: '>A|-B', minLevel: 1}",
      "-[*1..3]-",
      "n:A AND none(x IN tail(nodes(p)) WHERE x:B)",
    ],
  ])("expandConfig with %s equals the pattern %s where %s", (config, pattern, where) =>
    forGraphs(async (_graph, prefix) => {
      const paths =
        "RETURN [r IN relationships(p) | r.j] AS js, [x IN nodes(p) | x.i] AS xs ORDER BY js, xs";
      const found = await rows(`${prefix}MATCH (s {i: 0})
        CALL apoc.path.expandConfig(s, apoc.map.setKey(${config}, 'maxLevel', 3)) YIELD path AS p ${paths}`);
      expect(found).toEqual(await rows(`MATCH p = ({i: 0})${pattern}(n) WHERE ${where} ${paths}`));
    }),
  );

  it("applies each uniqueness, and streams an endless traversal", async () => {
    await rows("CREATE (a:S)-[:R]->(b), (a)-[:R]->(b), (b)-[:R]->(a)");
    const lengths = (config: string) =>
      value(`MATCH (s:S) CALL apoc.path.expandConfig(s, {relationshipFilter: '>', ${config}}) YIELD path
        WITH path LIMIT 7 RETURN collect(length(path))`);
    expect(await lengths("uniqueness: 'NONE'")).toEqual([0, 1, 1, 2, 2, 3, 3]);
    expect(await lengths("uniqueness: 'NONE', bfs: false, limit: 4")).toEqual([0, 1, 2, 3]);
    expect(await lengths("uniqueness: 'NODE_LEVEL', maxLevel: 3")).toEqual([0, 1, 2, 3]);
    expect(await lengths("uniqueness: 'RELATIONSHIP_LEVEL'")).toEqual([0, 1, 1, 2, 3, 3, 4]);
    expect(await lengths("uniqueness: 'RELATIONSHIP_GLOBAL'")).toEqual([0, 1, 1, 2]);
    expect(await lengths("uniqueness: 'NODE_RECENT'")).toEqual([0, 1]);
    expect(await lengths("denylistNodes: [s], blacklistNodes: ['absent']")).toEqual([0, 1, 1]);
    expect(
      await value(
        "MATCH (s:S) CALL apoc.path.expand(s, '<R', null, 1, 2) YIELD path RETURN count(*)",
      ),
    ).toBe(3);
  });

  it("follows sequences, and applies limit, order, terminators and optional", async () => {
    await rows(`CREATE (s:S {i: 0})-[:R]->(:A {i: 1})-[:Q]->(:B {i: 2})-[:R]->(:B {i: 3}),
      (s)-[:Q]->(:B {i: 4})`);
    const reached = (config: string) =>
      value(`MATCH (s:S), (a:A) CALL apoc.path.subgraphNodes(s, ${config}) YIELD node
        RETURN collect(coalesce(node.i, 'none'))`);
    expect(await reached("{relationshipFilter: 'R>, Q>'}")).toEqual([0, 1, 2, 3]);
    expect(await reached("{sequence: 'S|B, R>, A, Q>'}")).toEqual([0, 1, 2]);
    expect(await reached("{sequence: 'R>, A, Q>, B, R>', beginSequenceAtStart: false}")).toEqual([
      0, 1, 2,
    ]);
    expect(await reached("{relationshipFilter: 'R>|Q>', limit: 3}")).toEqual([0, 1, 4]);
    expect(await reached("{relationshipFilter: 'R>|Q>', limit: 3, bfs: false}")).toEqual([0, 1, 2]);
    expect(await reached("{terminatorNodes: [a]}")).toEqual([1]);
    expect(await reached("{labelFilter: '>Z', optional: true}")).toEqual(["none"]);
    const tree = `MATCH (s:S) CALL apoc.path.spanningTree(s, {labelFilter: '/B'}) YIELD path
      RETURN [n IN nodes(path) | n.i], [r IN relationships(path) | type(r)]`;
    expect(await rows(tree)).toEqual([
      [[0, 4], ["Q"]],
      [
        [0, 1, 2],
        ["R", "Q"],
      ],
    ]);
  });
});

describe("apoc.refactor.mergeNodes", () => {
  const merge = (config: string) => `MATCH (n) WHERE n.i < 3 WITH n ORDER BY n.i
    WITH collect(n) AS nodes CALL apoc.refactor.mergeNodes(nodes, ${config}) YIELD node`;

  it.each([
    [false, true],
    [true, true],
    [true, false],
  ])("equals a contraction of the edge list (mergeRels %s, produceSelfRel %s)", (joins, loops) =>
    forGraphs(async ({ labels, edges }, prefix) => {
      const config = `{properties: 'discard', mergeRels: ${joins}, produceSelfRel: ${loops}}`;
      const merged = await rows(`${prefix}${merge(config)} RETURN node.i, labels(node)`);
      expect(merged).toEqual([[0, [...new Set(labels.slice(0, 3).flat())].sort()]]);
      const seen = new Set<string>();
      const expected = edges.flatMap(([from, type, to]) => {
        const [a, b] = [from < 3 ? 0 : from, to < 3 ? 0 : to];
        const edge = `${a}${type}${b}`;
        if ((from === 0 && to === 0) || (a > 0 && b > 0)) return [edge];
        if ((a === b && !loops) || (joins && seen.has(edge))) return [];
        seen.add(edge);
        return [edge];
      });
      const found = await rows("MATCH (a)-[r]->(b) RETURN a.i + type(r) + b.i");
      expect(found.flat().sort()).toEqual(expected.sort());
      expect(await value("MATCH (n) RETURN count(n)")).toBe(NODES - 2);
    }),
  );

  it.each([
    ["{}", { i: 1, a: 2, b: "x", c: [2, 3], d: 4 }],
    ["{properties: 'discard'}", { i: 0, a: 1, b: "x", c: [1, 2], d: 4 }],
    ["{properties: 'combine'}", { i: [0, 1], a: [1, 2], b: "x", c: [1, 2, 3], d: 4 }],
    [
      "{properties: {i: 'discard', `[ab]`: 'combine'}, singleElementAsArray: true}",
      { i: 0, a: [1, 2], b: ["x"], c: [2, 3], d: 4 },
    ],
  ])("merges properties with %s", async (config, expected) => {
    await rows("CREATE ({i: 0, a: 1, b: 'x', c: [1, 2]}), ({i: 1, a: 2, b: 'x', c: [2, 3], d: 4})");
    await rows(`${merge(config)} FINISH`);
    expect(await rows("MATCH (n) RETURN properties(n)")).toEqual([[expected]]);
  });

  it("moves a unique value to the first node, and combines parallel relationships", async () => {
    await rows("CREATE CONSTRAINT FOR (u:U) REQUIRE u.k IS UNIQUE");
    await rows("CREATE (:U {i: 0, k: 1})-[:R {w: 1}]->(x {i: 9})<-[:R {w: 2}]-(:U {i: 1, k: 2})");
    await rows(`${merge("{mergeRels: true}")} FINISH`);
    expect(await rows("MATCH (u:U {k: 2})-[r]->() RETURN r.w")).toEqual([[[1, 2]]]);
  });
});

describe("metadata", () => {
  it("meta.graph and meta.data report the patterns that MATCH finds", () =>
    forGraphs(async (_graph, prefix) => {
      const graph = await rows(`${prefix}CALL apoc.meta.graph({sample: 1000, maxRels: 100})
        YIELD nodes, relationships UNWIND relationships AS r
        RETURN apoc.any.property(r, 'type') AS t, r.out AS out, r.in AS in, r.count ORDER BY t, out, in`);
      const patterns = `MATCH (a)-[r]->(b) UNWIND labels(a) AS s UNWIND labels(b) AS e
        WITH DISTINCT s, type(r) AS t, e`;
      const expected = await rows(`${patterns} RETURN t, COUNT { (:$(s))-[:$(t)]->() } AS out,
        COUNT { ()-[:$(t)]->(:$(e)) } AS in, COUNT { ()-[:$(t)]->() } ORDER BY t, out, in`);
      expect(graph).toEqual(expected);
      const data = await rows(`CALL apoc.meta.data() YIELD label, property, other, elementType
        WHERE elementType = 'node' UNWIND other AS e RETURN label, property, e ORDER BY label, property, e`);
      expect(data).toEqual(await rows(`${patterns} RETURN s, t, e ORDER BY s, t, e`));
    }));

  it("meta.stats, subGraph, the .of procedures and the property tables agree with MATCH", () =>
    forGraphs(async (_graph, prefix) => {
      const stats =
        await rows(`${prefix}CALL apoc.meta.stats() YIELD nodeCount, relCount, labels, relTypes
        RETURN nodeCount, relCount, coalesce(labels.A, 0), coalesce(relTypes['()-[:R]->(:B)'], 0)`);
      expect(stats).toEqual(
        await rows(
          "RETURN COUNT { () }, COUNT { ()-->() }, COUNT { (:A) }, COUNT { ()-[:R]->(:B) }",
        ),
      );
      const triples = (call: string) =>
        rows(`CALL apoc.meta.${call} YIELD relationships UNWIND relationships AS r
          RETURN startNode(r).name AS s, type(r), endNode(r).name AS e ORDER BY s, e`);
      const expected = (where: string) =>
        rows(`MATCH (a)-[:R]->(b) UNWIND labels(a) AS s UNWIND labels(b) AS e
          WITH DISTINCT s, e WHERE ${where} RETURN s, 'R', e ORDER BY s, e`);
      const query = "'MATCH ()-[r:R]->() RETURN r'";
      expect(await triples("subGraph({excludeLabels: ['B'], includeRels: ['R']})")).toEqual(
        await expected("s = 'A' = e"),
      );
      expect(await triples(`graph.of(${query})`)).toEqual(await expected("true"));
      const data =
        await rows(`CALL apoc.meta.data.of(${query}) YIELD label, property, other, elementType
        WHERE elementType = 'node' UNWIND other AS e RETURN label, property, e ORDER BY label, e`);
      expect(data).toEqual(await expected("true"));
      const table = (call: string, labels: string) =>
        rows(`CALL apoc.meta.${call} YIELD ${labels} AS l, propertyTypes, propertyObservations
          RETURN l, propertyTypes, sum(propertyObservations) ORDER BY l`);
      const counts = "RETURN labels(n) AS l, ['Long'], count(*) ORDER BY l";
      expect(await table("nodeTypeProperties()", "nodeLabels")).toEqual(
        await rows(`MATCH (n:A|B) ${counts}`),
      );
      expect(await table("relTypeProperties({excludeRels: ['S']})", "targetNodeLabels")).toEqual(
        await rows(`MATCH (:A|B)-[:R]->(n) ${counts}`),
      );
    }));

  it("meta.data reads as many nodes and relationships as its config allows", async () => {
    await rows("CREATE (h:Hub) FOREACH (i IN range(1, 40) | CREATE (h)-[:R {w: i}]->(:A {i: i}))");
    const seen = (config: string) =>
      rows(`CALL apoc.meta.data(${config}) YIELD property, count WHERE property IN ['i', 'w']
        RETURN count ORDER BY property`);
    expect(await seen("{sample: -1}")).toEqual([[40], [40]]);
    expect(await seen("{sample: 10.0, maxRels: 3}")).toEqual([[10], [3]]);
  });

  it("meta.schema and schema.nodes describe labels, types and rules", async () => {
    await rows("CREATE CONSTRAINT FOR (p:P) REQUIRE p.k IS UNIQUE");
    await rows("CREATE INDEX FOR (p:P) ON (p.city)");
    await rows(`CREATE (c:C) FOREACH (k IN range(1, 4) |
      CREATE (:P {k: k, city: toString(k % 2)})-[:IN {at: datetime()}]->(c))`);
    await rows("CALL db.awaitIndexes()");
    const properties = {
      at: { type: "DATE_TIME", array: false, existence: false, indexed: false },
    };
    expect(await value("CALL apoc.meta.schema()")).toMatchObject({
      P: {
        type: "node",
        count: 4,
        properties: {
          k: { type: "INTEGER", indexed: true, unique: true },
          city: { unique: false },
        },
        relationships: { IN: { direction: "out", labels: ["C"], properties } },
      },
      C: { relationships: { IN: { direction: "in", count: 4, labels: ["P"] } } },
      IN: { type: "relationship", count: 4, properties },
    });
    const listed = (config: string) =>
      rows(`CALL apoc.schema.nodes(${config}) YIELD name, type, size, valuesSelectivity
        RETURN name, type, size, valuesSelectivity ORDER BY name, type`);
    expect(await listed("{labels: ['P']}")).toEqual([
      [":P(city)", "RANGE", 4, 0.5],
      [":P(k)", "RANGE", 4, 1],
      [":P(k)", "UNIQUENESS", 0, 0],
    ]);
    expect(await listed("{excludeLabels: ['P']}")).toEqual([]);
    expect(await value("CALL apoc.schema.properties.distinct('P', 'city')")).toEqual(["0", "1"]);
  });
});

it("apoc.schema.assert keeps, drops and creates rules in one command", async () => {
  const assert = (args: string) =>
    rows(`CALL apoc.schema.assert(${args}) YIELD label, keys, unique, action
      RETURN action, label, keys, unique ORDER BY action, label`);
  await assert("{A: ['k'], B: [['x', 'y']]}, {C: ['k']}");
  await rows("CREATE VECTOR INDEX v FOR (n:V) ON n.e");
  const before = fixture.entries.length;
  expect(await assert("{A: ['k'], C: ['k']}, {B: [['x', 'y']]}")).toEqual([
    ["CREATED", "B", ["x", "y"], true],
    ["CREATED", "C", ["k"], false],
    ["DROPPED", "B", ["x", "y"], false],
    ["DROPPED", "C", ["k"], true],
    ["KEPT", "A", ["k"], false],
  ]);
  expect(fixture.entries).toHaveLength(before + 1);
  await assert("{}, {}, false");
  await expect(rows("CREATE (:B {x: 1})")).rejects.toThrow("has no y");
  await assert("{}, null");
  expect(await rows("SHOW INDEXES YIELD name")).toEqual([["v"]]);
  expect(await rows("SHOW CONSTRAINTS")).toEqual([]);
  await expect(assert("{A: 'k'}, {}")).rejects.toThrow("A must map to a list");
});

it("merges and labels by value, with null for an absent map", async () => {
  const text = `CALL apoc.merge.node(['A\`B'], {k: 1}, null, {seen: true}) YIELD node
    CALL apoc.merge.relationship(node, 'R', null, null, node) YIELD rel
    CALL apoc.create.addLabels([id(node)], ['C']) YIELD node AS same RETURN labels(same), same.seen`;
  expect(await rows(text)).toEqual([[["A`B", "C"], null]]);
  expect(await rows(text)).toEqual([[["A`B", "C"], true]]);
  expect(await value("MATCH ()-[r]->() RETURN count(r)")).toBe(1);
});

it.each([
  ["apoc.map.clean({a: 1, b: '', c: null, d: 2, e: 3}, ['a'], ['', 2])", { e: 3 }],
  ["apoc.any.properties({a: 1, b: 2}, ['b'])", { b: 2 }],
  ["apoc.any.property(1, 'a')", null],
  [
    "apoc.meta.cypher.types({a: [1], b: time(), c: 1.0})",
    { a: "LIST OF INTEGER", b: "TIME", c: "FLOAT" },
  ],
  ["apoc.meta.cypher.isType([1, 'a'], 'list of any')", true],
  ["apoc.date.convertFormat('2026-05-01T10:00+02:00', 'iso_zoned_date_time')", "2026-05-01"],
  [
    `apoc.date.convertFormat('01.05.2026 7h09', "dd.MM.yyyy '7h'mm", 'HH:mm:ss.SSS dd/MM')`,
    "00:09:00.000 01/05",
  ],
])("evaluates %s", async (expression, expected) => {
  expect(await value(`RETURN ${expression}`)).toEqual(expected);
});

it.each([
  ["CALL apoc.meta.data({samples: 1})", "config key samples is not supported"],
  ["CALL apoc.meta.schema({sample: '1'})", "sample must be an INTEGER, not STRING"],
  ["CALL apoc.meta.data({sample: 0})", "sample must be positive"],
  ["CALL apoc.meta.graphSample({labels: ['A']})", "config key labels is not supported"],
  ["CALL apoc.schema.nodes({labels: ['A'], excludeLabels: ['B']})", "not both"],
  ["CALL apoc.path.subgraphAll([], {minLevel: 2})", "minLevel can only be 0 or 1"],
  ["CALL apoc.path.subgraphAll([], {maxLevel: -2})", "maxLevel must be -1"],
  ["CALL apoc.path.subgraphAll([], {uniqueness: 'NONE'})", "uniqueness can only be"],
  ["CALL apoc.path.subgraphAll('absent', {})", "Node absent does not exist"],
  ["CALL apoc.path.expandConfig([], {uniqueness: 'ONCE'})", "uniqueness cannot be ONCE"],
  ["CALL apoc.meta.subGraph({label: ['A']})", "config key label is not supported"],
  ["CALL apoc.refactor.mergeNodes([], {properties: 'first'})", "properties must be discard"],
  ["CALL apoc.refactor.mergeNodes([], {selfRel: true})", "config key selfRel"],
  ["CALL apoc.merge.node([null], {k: 1})", "must be a STRING that is not empty"],
  ["RETURN apoc.date.convertFormat('2026-05-01', 'date', 'MMM')", 'Unsupported format "MMM"'],
  ["RETURN apoc.date.convertFormat('2026-5-1', 'yyyy-MM-dd')", "does not have the format"],
])("rejects %s", async (text, message) => {
  await expect(rows(text)).rejects.toThrow(message);
});

it("apoc.util.sleep waits, and a timeout ends the wait", async () => {
  const startMs = systemClock.monotonicMs();
  expect(await value("CALL apoc.util.sleep(30) RETURN 1")).toBe(1);
  expect(systemClock.monotonicMs() - startMs).toBeGreaterThanOrEqual(29);
  const endless = fixture.rows("CALL apoc.util.sleep(3600000)", {}, { openMsMax: 20 });
  await expect(endless).rejects.toThrow("took longer than its limit");
});
