export const GROUPS = ["short", "traversal", "scan", "mixed"] as const;

/** `$i` and `$j` are the ids of random people. Every statement has a deterministic result. */
export interface Statement {
  readonly group: (typeof GROUPS)[number];
  readonly name: string;
  readonly text: string;
  /** The text for engines that need another syntax, by engine name. */
  readonly dialects?: Readonly<Record<string, string>>;
}

export const STATEMENTS: readonly Statement[] = [
  {
    group: "short",
    name: "point",
    text: "MATCH (p:Person {id: $i}) RETURN p.name AS name",
  },
  {
    group: "short",
    name: "friends",
    text: `MATCH (p:Person {id: $i})-[k:KNOWS]->(f:Person)
      RETURN f.name AS name, k.since AS since ORDER BY name`,
  },
  {
    group: "short",
    name: "two hops",
    text: `MATCH (p:Person {id: $i})-[:KNOWS]->(:Person)-[:KNOWS]->(f:Person)
      RETURN count(DISTINCT f.id) AS c`,
  },
  {
    group: "traversal",
    name: "up to five hops",
    text: "MATCH (p:Person {id: $i})-[:KNOWS*1..5]->(f:Person) RETURN count(DISTINCT f.id) AS c",
  },
  {
    group: "traversal",
    name: "recommend",
    text: `MATCH (p:Person {id: $i})-[:KNOWS]->(:Person)<-[:KNOWS]-(o:Person) WHERE o.id <> $i
      RETURN o.id AS id, count(*) AS c ORDER BY c DESC, id LIMIT 10`,
  },
  {
    group: "traversal",
    name: "hub's cities",
    text: `MATCH (h:Person {id: 0})<-[:KNOWS]-(f:Person)-[:LIVES_IN]->(c:City)
      RETURN c.name AS name, count(*) AS n ORDER BY n DESC, name LIMIT 3`,
  },
  {
    group: "traversal",
    name: "shortest path",
    text: `MATCH (a:Person {id: $i}), (b:Person {id: $j})
      MATCH p = shortestPath((a)-[:KNOWS*..10]-(b)) RETURN length(p) AS n`,
    dialects: {
      ladybug: `MATCH (a:Person {id: $i})-[p:KNOWS* SHORTEST 1..10]-(b:Person {id: $j})
      RETURN length(p) AS n`,
    },
  },
  {
    group: "scan",
    name: "scan and group",
    text: `MATCH (p:Person) WHERE p.team < 10 RETURN p.team AS team, count(*) AS c
      ORDER BY c DESC, team LIMIT 5`,
  },
  {
    group: "scan",
    name: "contains",
    text: "MATCH (p:Person) WHERE p.bio CONTAINS 'topic123 ' RETURN count(*) AS c",
  },
  {
    group: "scan",
    name: "top ten",
    text: "MATCH (p:Person) RETURN p.id AS id, p.age AS age ORDER BY age DESC, id LIMIT 10",
  },
  {
    group: "scan",
    name: "most known",
    text: `MATCH (:Person)-[:KNOWS]->(p:Person) RETURN p.id AS id, count(*) AS c
      ORDER BY c DESC, id LIMIT 3`,
  },
  {
    group: "scan",
    name: "age by city",
    text: `MATCH (p:Person)-[:LIVES_IN]->(c:City) RETURN c.name AS name, sum(p.age) AS s
      ORDER BY s DESC, name LIMIT 3`,
  },
  {
    group: "scan",
    name: "edge filter",
    text: "MATCH (:Person)-[k:KNOWS]->(:Person) WHERE k.since = 2001 RETURN count(*) AS c",
  },
  {
    group: "scan",
    name: "value join",
    text: `MATCH (a:Person), (b:Person) WHERE a.id < 20 AND a.team = b.team
      RETURN count(*) AS c`,
  },
  {
    group: "scan",
    name: "triangles",
    text: `MATCH (a:Person)-[:KNOWS]->(b:Person)-[:KNOWS]->(c:Person)-[:KNOWS]->(a) WHERE a.age < 25
      RETURN count(*) AS n`,
  },
  {
    group: "mixed",
    name: "optional match",
    text: `MATCH (p:Person) WHERE p.team < 5
      OPTIONAL MATCH (p)<-[k:KNOWS]-(f:Person) WHERE k.since > 2020
      RETURN p.id AS id, count(f.id) AS c ORDER BY c DESC, id LIMIT 10`,
  },
  {
    group: "mixed",
    name: "exists",
    text: `MATCH (p:Person) WHERE p.age = 30 AND EXISTS { MATCH (p)-[:KNOWS]->(f:Person) WHERE f.age > 80 }
      RETURN count(*) AS c`,
  },
  {
    group: "mixed",
    name: "not exists",
    text: `MATCH (p:Person) WHERE p.team < 100 AND NOT EXISTS { MATCH (p)<-[:KNOWS]-(:Person) }
      RETURN count(*) AS c`,
  },
  {
    group: "mixed",
    name: "case",
    text: `MATCH (p:Person)
      WITH CASE WHEN p.age < 30 THEN 'young' WHEN p.age < 60 THEN 'middle' ELSE 'old' END AS band, p.team AS team
      RETURN band, count(*) AS c, max(team) AS m ORDER BY band`,
  },
  {
    group: "mixed",
    name: "chained with",
    text: `MATCH (p:Person)-[:KNOWS]->(:Person) WITH p, count(*) AS degree WHERE degree >= 9
      MATCH (p)-[:LIVES_IN]->(c:City) WITH c.name AS name, count(*) AS n RETURN name, n
      ORDER BY n DESC, name LIMIT 5`,
  },
  {
    group: "mixed",
    name: "collect",
    text: `MATCH (p:Person)-[:LIVES_IN]->(c:City) WHERE p.age < 40
      WITH c.name AS name, collect(DISTINCT p.team) AS teams RETURN name, size(teams) AS n
      ORDER BY n DESC, name LIMIT 5`,
  },
  {
    group: "mixed",
    name: "unwind",
    text: `UNWIND range(0, 99) AS wanted
      MATCH (p:Person)-[:KNOWS]->(f:Person) WHERE p.id = wanted
      RETURN count(*) AS c, sum(f.age) AS s`,
  },
  {
    group: "mixed",
    name: "union",
    text: `MATCH (p:Person {id: $i})-[:KNOWS]->(f:Person) RETURN f.id AS id
      UNION MATCH (p:Person {id: $i})<-[:KNOWS]-(f:Person) RETURN f.id AS id`,
  },
  {
    group: "mixed",
    name: "same city",
    text: `MATCH (c:City {id: 7})<-[:LIVES_IN]-(a:Person)-[:KNOWS]->(b:Person)-[:LIVES_IN]->(c)
      RETURN count(*) AS n`,
  },
  {
    group: "mixed",
    name: "distinct page",
    text: `MATCH (p:Person) WHERE p.name STARTS WITH 'name 1' AND p.age IN [20, 30, 40, 50]
      RETURN DISTINCT p.team AS team ORDER BY team SKIP 5 LIMIT 10`,
  },
];
