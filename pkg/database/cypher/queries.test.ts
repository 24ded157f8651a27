import { describe, expect, it } from "vitest";
import { having, rows } from "../../../test/support/cypher/results.ts";
import { Session } from "../../../test/support/cypher/session.ts";
import type { Value } from "../../storage/values/index.ts";
import { type CsvOptions, CypherEngine, CypherError } from "./index.ts";

const engine = new CypherEngine();

function refusal(session: Session, query: string): CypherError {
  try {
    session.run(query);
  } catch (error) {
    if (error instanceof CypherError) return error;
    throw error;
  }
  throw new Error(`not refused: ${query}`);
}

const CHAIN = `CREATE (a:A {name: 'a'}), (b:B {name: 'b'}), (c:C {name: 'c'}),
  (a)-[:T {w: 1}]->(b), (b)-[:T {w: 2}]->(c), (c)-[:T {w: 3}]->(a), (a)-[:U]->(a)`;

describe("reading", () => {
  it("CY-1 a clause never sees its own writes", () => {
    const session = having("CREATE (:N), (:N)");
    expect(rows(session, "MATCH (n:N) CREATE (m:N) RETURN count(*)")).toEqual(["2"]);
    expect(rows(session, "MATCH (n:N) SET n.x = coalesce(n.x, 0) + 1 RETURN n.x")).toEqual(
      Array(4).fill("1"),
    );
    expect(rows(session, "UNWIND [1, 2] AS i MATCH (n:N) SET n.x = i RETURN DISTINCT n.x")).toEqual(
      ["2"],
    );
    session.run("MATCH (n:N) CREATE (:M) WITH n LIMIT 0 RETURN n");
    expect(rows(session, "MATCH (m:M) RETURN count(m)")).toEqual(["4"]);
  });

  it("a relationship is used once in a MATCH, and again in the next", () => {
    const session = having("CREATE (:X)-[:R]->(:Y)");
    expect(rows(session, "MATCH (a)-[]-(b)-[]-(c) RETURN a")).toEqual([]);
    expect(rows(session, "MATCH ()-[r]->(), ()-[s]->() RETURN r = s")).toEqual([]);
    expect(rows(session, "MATCH (a)-[]-(b) MATCH (b)-[]-(c) RETURN count(*)")).toEqual(["2"]);
    expect(rows(session, "MATCH (a)-[*]-(b) RETURN count(*)")).toEqual(["2"]);
  });

  it("a null matches nothing", () => {
    const session = having("CREATE (:X)-[:R]->(:Y)");
    for (const pattern of ["(n)", "(n)-->()", "p = (n)"]) {
      expect(rows(session, `OPTIONAL MATCH (n:Nope) MATCH ${pattern} RETURN n`)).toEqual([]);
      const id = rows(session, "MATCH (n:X) RETURN elementId(n)")[0]?.replaceAll('"', "") ?? "";
      const text = rows(session, `WITH $id AS n MATCH ${pattern} RETURN n`, new Map([["id", id]]));
      expect(text).toEqual([]);
    }
  });

  it("CY-3 nodes come in the order of their ids", () => {
    const session = having("UNWIND range(1, 300) AS i CREATE (:N {i: i})");
    const ids = rows(session, "MATCH (n:N) RETURN elementId(n)");
    expect(ids).toEqual([...ids].sort());
    expect(ids).toHaveLength(300);
  });

  it("variable-length relationships", () => {
    const session = having(CHAIN);
    const names = (pattern: string) =>
      rows(session, `MATCH (:A)${pattern}(x) RETURN x.name`).join(" ");
    expect(names("-[:T*]->")).toBe('"b" "c" "a"');
    expect(names("-[:T*0..1]->")).toBe('"a" "b"');
    expect(names("-[:T*2]->")).toBe('"c"');
    expect(names("-[:T]->{1,2}")).toBe('"b" "c"');
    expect(names("-[:T]->+")).toBe('"b" "c" "a"');
    expect(names("-[:T* {w: 1}]->")).toBe('"b"');
    expect(names("-[:T*3..1]->")).toBe("");
    expect(
      rows(
        session,
        "MATCH (a:A)-[r:T]->()-[s:T]->(c) WITH a, c, [r, s] AS way MATCH (a)-[way*]->(c) RETURN c.name",
      ),
    ).toEqual(['"c"']);
  });

  it("a quantified path pattern repeats as a whole", () => {
    const session = having(CHAIN);
    const query = (pattern: string) =>
      rows(session, `MATCH ${pattern} RETURN e.name, [n IN x | n.name], [q IN r | q.w]`);
    expect(query("(:A) ((x)-[r:T]->())+ (e)")).toEqual([
      '"b" | ["a"] | [1]',
      '"c" | ["a", "b"] | [1, 2]',
      '"a" | ["a", "b", "c"] | [1, 2, 3]',
    ]);
    expect(query("(s) ((x)-[r:T]->(y) WHERE r.w > 1){2} (e:A)")).toEqual([
      '"a" | ["b", "c"] | [2, 3]',
    ]);
    expect(query("(:A) ((x)-[r:T]->()-[:T]->()){0,1} (e)")).toEqual([
      '"a" | [] | []',
      '"c" | ["a"] | [1]',
    ]);
  });

  it("shortest paths, also with predicates", () => {
    const session = having(CHAIN);
    const way = (query: string) => rows(session, `${query} RETURN [n IN nodes(p) | n.name]`);
    expect(way("MATCH p = shortestPath((:A)-[:T*]->(:C))")).toEqual(['["a", "b", "c"]']);
    expect(way("MATCH p = shortestPath((:A)-[*]-(:C))")).toEqual(['["a", "c"]']);
    expect(
      way("MATCH p = shortestPath((:A)-[*]-(:C)) WHERE all(r IN relationships(p) WHERE r.w < 3)"),
    ).toEqual(['["a", "b", "c"]']);
    expect(way("MATCH p = shortestPath((:A)-[:T*..1]->(:C))")).toEqual([]);
    expect(way("MATCH p = ANY SHORTEST (:A)-[:T]->+(:C)")).toEqual(['["a", "b", "c"]']);
    session.run("MATCH (b:B), (c:C) CREATE (b)-[:T]->(c)");
    expect(way("MATCH p = allShortestPaths((:A)-[:T*]->(:C))")).toHaveLength(2);
    expect(rows(session, "MATCH (a:A), (c:C) RETURN length(shortestPath((a)-[*]->(c)))")).toEqual([
      "2",
    ]);
  });

  it("label expressions and conditions inside patterns", () => {
    const session = having("CREATE (:A {v: 1}), (:B {v: 2}), (:A:B {v: 3}), ({v: 4})");
    const values = (pattern: string) =>
      rows(session, `MATCH (n${pattern}) RETURN n.v ORDER BY n.v`).join();
    expect(values(":A|B")).toBe("1,2,3");
    expect(values(":A&B")).toBe("3");
    expect(values(":A&!B")).toBe("1");
    expect(values(":!(A|B)")).toBe("4");
    expect(values(":%")).toBe("1,2,3");
    expect(values(" IS A WHERE n.v > 1")).toBe("3");
    expect(rows(session, "MATCH (n) WHERE n:A|B RETURN count(*)")).toEqual(["3"]);
    expect(
      rows(session, "MATCH (n) WITH collect(n) AS all RETURN [n IN all WHERE n:A | n.v]"),
    ).toEqual(["[1, 3]"]);
  });

  it("a label or type can come from the row", () => {
    const session = having(
      "UNWIND ['Cat', 'Dog'] AS kind CREATE (:$(kind):Animal {v: kind})",
      "MATCH (a:Cat), (b:Dog) CREATE (a)-[:$('MET')]->(b)",
    );
    const animals = (labels: string) =>
      rows(session, `MATCH (n${labels}) RETURN n.v ORDER BY n.v`).join();
    const names = new Map<string, Value>([["names", ["Cat", "Animal"]]]);
    expect(animals(":$('Cat')")).toBe('"Cat"');
    expect(animals(":Animal&!$('Cat')")).toBe('"Dog"');
    expect(rows(session, "MATCH (n:$($names)) RETURN n.v", names)).toEqual(['"Cat"']);
    expect(rows(session, "MATCH (n:$any($names)) RETURN count(*)", names)).toEqual(["2"]);
    expect(rows(session, "MATCH (n) WHERE n:$all($names) RETURN n.v", names)).toEqual(['"Cat"']);
    expect(rows(session, "MATCH (a)-[r:$any(['MET', 'LEFT'])]->(b) RETURN b.v")).toEqual(['"Dog"']);
    expect(
      rows(session, "MATCH (a:Cat), (b:$([a.v])) SET b:$('Old') REMOVE b:$(a.v) RETURN labels(b)"),
    ).toEqual(['["Animal", "Old"]']);
    expect(refusal(session, "MATCH (n:$names) RETURN n").message).toContain("$($names)");
    expect(refusal(session, "CREATE (:$(1))").message).toContain("expected String");
    expect(refusal(session, "CREATE (:$(''))").message).toContain("cannot be empty");
    expect(refusal(session, "MATCH (a:Dog) CREATE (a)-[:$(['A', 'B'])]->(a)").message).toContain(
      "Exactly one relationship type",
    );
  });

  it("USE accepts only the single database", () => {
    const session = having("CREATE (:A)");
    expect(rows(session, "USE neo4j MATCH (n) RETURN count(*)")).toEqual(["1"]);
    expect(refusal(session, "USE other MATCH (n) RETURN n").code).toBe(
      "Neo.ClientError.Database.DatabaseNotFound",
    );
    expect(refusal(session, "CREATE DATABASE other").message).toContain(
      "one graph database, neo4j",
    );
  });

  it("subqueries in expressions see the outer row", () => {
    const session = having(CHAIN);
    expect(rows(session, "MATCH (n) WHERE EXISTS { (n)-[:U]->() } RETURN n.name")).toEqual(['"a"']);
    expect(rows(session, "MATCH (n) RETURN COUNT { (n)-->(m) WHERE m.name > 'a' }")).toEqual([
      "1",
      "1",
      "0",
    ]);
    expect(
      rows(session, "MATCH (n:A) RETURN COLLECT { MATCH (n)-->(m) RETURN m.name ORDER BY m.name }"),
    ).toEqual(['["a", "b"]']);
    expect(refusal(session, "RETURN EXISTS { CREATE (n) }").detail).toBe(
      "InvalidClauseComposition",
    );
  });

  it("the non-aggregate items form the grouping key", () => {
    const session = having("UNWIND [1, 1, 2] AS k CREATE (:N {k: k, v: k * 10})");
    expect(
      rows(session, "MATCH (n:N) RETURN n.k AS k, n.k + sum(n.v) AS s ORDER BY n.k + sum(n.v)"),
    ).toEqual(["1 | 21", "2 | 22"]);
    expect(refusal(session, "MATCH (n:N) RETURN n.k + count(*)").detail).toBe(
      "AmbiguousAggregationExpression",
    );
    expect(rows(session, "MATCH (n:Nope) RETURN count(*), sum(n.v), avg(n.v), collect(n)")).toEqual(
      ["0 | 0 | null | []"],
    );
  });

  it("map projections", () => {
    const session = having("CREATE (:N {a: 1, b: 2})");
    expect(rows(session, "WITH 5 AS x MATCH (n:N) RETURN n {.a, x, c: n.b + 1, .nope}")).toEqual([
      "{a: 1, c: 3, nope: null, x: 5}",
    ]);
    expect(rows(session, "MATCH (n:N) RETURN n {.*, b: 9}")).toEqual(["{a: 1, b: 9}"]);
    expect(rows(session, "OPTIONAL MATCH (n:Nope) RETURN n {.*}")).toEqual(["null"]);
    expect(session.run("MATCH (n:N) RETURN n {.a}, n.b").columns).toEqual(["n", "n.b"]);
    expect(rows(session, "MATCH (n:N) WITH n {.a} RETURN n.a, n.b")).toEqual(["1 | null"]);
  });
});

describe("short forms", () => {
  it("FILTER, LET and trim", () => {
    const session = having();
    expect(
      rows(session, "UNWIND [1, 2, 3] AS x LET y = x * 2, z = 1 FILTER y > 2 RETURN x, y, z"),
    ).toEqual(["2 | 4 | 1", "3 | 6 | 1"]);
    expect(
      rows(session, "RETURN trim(BOTH 'x' FROM 'xax'), trim(LEADING FROM '  a '), trim(' b ')"),
    ).toEqual(['"a" | "a " | "b"']);
  });

  it("`all` is a variable where it cannot be a keyword", () => {
    const session = having();
    const name = "UNWIND [1, 1, 2] AS n WITH collect(n) AS all RETURN size(all), size(all[0..1])";
    expect(rows(session, name)).toEqual(["3 | 1"]);
    const word = "UNWIND [1, 1, 2] AS n RETURN count(ALL n), count(all(x IN [n] WHERE x = 1))";
    expect(rows(session, word)).toEqual(["3 | 3"]);
  });
});

describe("writing", () => {
  it("a subquery runs for each row", () => {
    const session = having(CHAIN);
    expect(
      rows(
        session,
        "UNWIND [1, 2] AS x CALL (x) { UNWIND [x, x] AS y RETURN sum(y) AS s } RETURN s",
      ),
    ).toEqual(["2", "4"]);
    expect(
      rows(session, "MATCH (n) CALL { WITH n MATCH (n)-[:T]->(m) RETURN m } RETURN n.name, m.name"),
    ).toEqual(['"a" | "b"', '"b" | "c"', '"c" | "a"']);
    expect(
      rows(
        session,
        "UNWIND [1, 2] AS x CALL { WITH x CREATE (:S {x: x}) } MATCH (s:S) RETURN count(*)",
      ),
    ).toEqual(["4"]);
    expect(
      rows(session, "UNWIND [1, 2] AS x OPTIONAL CALL (x) { UNWIND [] AS y RETURN y } RETURN x, y"),
    ).toEqual(["1 | null", "2 | null"]);
  });

  it("FOREACH writes and keeps the rows", () => {
    const session = having("CREATE (:N {v: 1}), (:N {v: 2})");
    expect(
      rows(
        session,
        `MATCH (n:N) WITH collect(n) AS all
         FOREACH (n IN all | SET n.v = n.v * 2 FOREACH (i IN [1] | CREATE (:M {i: i})))
         RETURN [n IN all | n.v]`,
      ),
    ).toEqual(["[2, 4]"]);
    expect(rows(session, "MATCH (m:M) RETURN count(m)")).toEqual(["2"]);
    expect(refusal(session, "FOREACH (x IN [1] | MATCH (n) SET n.x = x)").detail).toBe(
      "InvalidClauseComposition",
    );
  });

  it("CY-10 MERGE creates an entity only once", () => {
    const session = having(
      "UNWIND [1, 2, 1] AS k MERGE (n:N {k: k}) ON CREATE SET n.c = 1 ON MATCH SET n.m = 1",
    );
    expect(rows(session, "MATCH (n:N) RETURN n ORDER BY n.k")).toEqual([
      "(:N {c: 1, k: 1, m: 1})",
      "(:N {c: 1, k: 2})",
    ]);
    session.run("MATCH (a {k: 1}), (b {k: 2}) MERGE (a)-[:R]-(b) MERGE (b)-[:R]-(a)");
    expect(rows(session, "MATCH (:N)-[r:R]->(:N) RETURN count(r)")).toEqual(["1"]);
    expect(refusal(session, "MERGE (n:N {k: null})").detail).toBe("MergeReadOwnWrites");
  });

  it("CY-10 MERGE derives the id of a new entity from its pattern", () => {
    const ids = (): string[] => {
      const session = new Session(engine, undefined, {
        mergedId: (kind, description, salt) => `${kind} ${description} ${salt}`,
      });
      session.run("MERGE (a:A {x: 1}) MERGE (a)-[:R {y: 2}]->(b:B)");
      session.run("MATCH (a:A) SET a.x = 2");
      session.run("MERGE (:A {x: 1})");
      return rows(session, "MATCH (a:A) RETURN elementId(a)");
    };
    expect(ids()).toHaveLength(2);
    expect(new Set(ids()).size).toBe(2);
    expect(ids()).toEqual(ids());
  });

  it("a node with relationships can be deleted only together with them", () => {
    const session = having("CREATE (:A)-[:R]->(:B)");
    expect(refusal(session, "MATCH (a:A) DELETE a").detail).toBe("DeleteConnectedNode");
    session.run("MATCH (a:A) DELETE a WITH a MATCH (:B)<-[r]-() DELETE r");
    expect(rows(session, "MATCH (n) RETURN n")).toEqual(["(:B {})"]);
    expect(refusal(session, "MATCH (n) DELETE n RETURN n.x").detail).toBe("DeletedEntityAccess");
    session.run("MATCH (n:B) DETACH DELETE n");
    expect(rows(session, "MATCH (n) RETURN n")).toEqual([]);
  });

  it("properties", () => {
    const session = having("CREATE (:N {a: 1, b: null, l: [1, 2]})");
    expect(rows(session, "MATCH (n:N) SET n += {a: null, c: 3} RETURN n")).toEqual([
      "(:N {c: 3, l: [1, 2]})",
    ]);
    expect(rows(session, "MATCH (n:N) SET n = {z: 1.0} SET n['k' + 'ey'] = 2 RETURN n")).toEqual([
      "(:N {key: 2, z: 1.0})",
    ]);
    expect(refusal(session, "MATCH (n:N) SET n.m = {a: 1}").phase).toBe("runtime");
    expect(refusal(session, "UNWIND [{a: 1}, 1] AS m MATCH (n:N) SET n.m = m").detail).toBe(
      "InvalidPropertyType",
    );
    expect(
      session.run("MATCH (n:N) SET n.a = 1, n:M REMOVE n.key").execution.counters,
    ).toMatchObject({ propertiesSet: 2, labelsAdded: 1, nodesCreated: 0 });
  });

  it("LOAD CSV through the caller's reader", () => {
    const readCsv = (url: string, { headers, separator }: CsvOptions) => [
      headers ? new Map([["a", url]]) : [url, separator ?? null],
    ];
    const session = new Session(engine, undefined, { readCsv });
    const load = "LOAD CSV FROM 'x.csv' AS line FIELDTERMINATOR ';' RETURN line[0], line[1]";
    expect(rows(session, load)).toEqual(['"x.csv" | ";"']);
    expect(rows(session, "LOAD CSV WITH HEADERS FROM 'x.csv' AS line RETURN line.a")).toEqual([
      '"x.csv"',
    ]);
    expect(refusal(having(), "LOAD CSV FROM 'x.csv' AS line RETURN line").message).toMatch(
      /UNWIND/,
    );
  });

  it("SHOW with YIELD and WHERE", () => {
    const session = having();
    session.graph.addIndex("Person", "name");
    expect(rows(session, "SHOW INDEXES YIELD labelsOrTypes, properties")).toEqual([
      '["Person"] | ["name"]',
    ]);
    expect(
      rows(session, "SHOW FUNCTIONS YIELD name AS f WHERE f STARTS WITH 'toI' RETURN f"),
    ).toEqual(['"toInteger"', '"toIntegerList"', '"toIntegerOrNull"']);
    session.run("CREATE (:Here {k: 1})-[:R]->()");
    expect(rows(session, "SHOW PROCEDURES YIELD name, mode WHERE name = 'db.labels'")).toEqual([
      '"db.labels" | "READ"',
    ]);
    expect(
      rows(session, "CREATE (:New) WITH 1 AS x CALL db.labels() YIELD label RETURN label"),
    ).toEqual(['"Here"', '"New"']);
    expect(rows(session, "CALL db.relationshipTypes()")).toEqual(['"R"']);
    expect(rows(session, "CALL db.propertyKeys()")).toEqual(['"k"']);
    const databases = () => [{ name: "neo4j", currentStatus: "online" }];
    const other = new Session(engine, undefined, { catalog: { databases } });
    expect(rows(other, "SHOW DATABASES YIELD name, currentStatus")).toEqual(['"neo4j" | "online"']);
  });
});

describe("errors", () => {
  it("an error shows its position and has Neo4j's code", () => {
    const error = refusal(having(), "MATCH (n:Person)\nWHERE m.age > 5\nRETURN n");
    expect(error.code).toBe("Neo.ClientError.Statement.SyntaxError");
    expect(error.position).toEqual({ offset: 23, line: 2, column: 7 });
    expect(error.message).toContain('"WHERE m.age > 5"\n       ^');
    const later = refusal(having("CREATE (:N {v: 'x'})"), "MATCH (n:N)\nRETURN n.v - 1");
    expect([later.code, later.phase, later.position?.line]).toEqual([
      "Neo.ClientError.Statement.TypeError",
      "runtime",
      2,
    ]);
    expect(refusal(having(), "RETURN $missing").code).toBe(
      "Neo.ClientError.Statement.ParameterMissing",
    );
  });

  it.each([
    ["MATHC (n) RETURN n", "MATCH"],
    ["MATCH (person) RETURN persn", "person"],
    ["RETURN toUper('a')", "toUpper"],
    ["RETURN 1 LIMTI 1", "LIMIT"],
  ])("%s: did you mean %s?", (query, meant) => {
    expect(refusal(having(), query).message).toContain(`did you mean ${meant}?`);
  });

  it("type mismatches are refused at compile time", () => {
    for (const query of [
      "RETURN 1 AND true",
      "RETURN size(5)",
      "MATCH (n) WHERE n RETURN n",
      "WITH 1 AS n MATCH (n) RETURN n",
      "RETURN [1, 2]['a']",
      "MATCH p = ()-->() RETURN labels(p)",
    ]) {
      expect(refusal(having(), query).phase, query).toBe("compile time");
    }
  });
});
