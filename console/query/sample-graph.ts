/**
 * A small graph of Norse mythology, offered for an empty database. Another tab may have loaded it
 * since, or be loading it: MERGE makes the two wait for each other.
 */
export const SAMPLE_GRAPH = `MERGE (tree:Place {name: 'Yggdrasil', kind: 'ash tree'})
WITH tree WHERE NOT EXISTS { (tree)--() }
CREATE (well:Place {name: 'Well of Urd', kind: 'well'}), (asgard:Place {name: 'Asgard', kind: 'realm'}),
  (midgard:Place {name: 'Midgard', kind: 'realm'}), (jotunheim:Place {name: 'Jotunheim', kind: 'realm'}),
  (urd:Norn {name: 'Urd', domain: 'past'}), (verdandi:Norn {name: 'Verdandi', domain: 'present'}),
  (skuld:Norn {name: 'Skuld', domain: 'future'}),
  (odin:God {name: 'Odin', domain: 'wisdom'}), (frigg:God {name: 'Frigg', domain: 'marriage'}),
  (thor:God {name: 'Thor', domain: 'thunder'}), (baldr:God {name: 'Baldr', domain: 'light'}),
  (loki:God {name: 'Loki', domain: 'mischief'}),
  (serpent:Creature {name: 'Jormungandr', kind: 'serpent'}), (sleipnir:Creature {name: 'Sleipnir', kind: 'horse', legs: 8}),
  (tree)-[:CONNECTS]->(asgard), (tree)-[:CONNECTS]->(midgard), (tree)-[:CONNECTS]->(jotunheim),
  (well)-[:WATERS]->(tree),
  (urd)-[:LIVES_IN]->(well), (verdandi)-[:LIVES_IN]->(well), (skuld)-[:LIVES_IN]->(well),
  (odin)-[:LIVES_IN {hall: 'Valhalla'}]->(asgard), (frigg)-[:LIVES_IN {hall: 'Fensalir'}]->(asgard),
  (serpent)-[:LIVES_IN]->(midgard),
  (odin)-[:PARENT_OF]->(thor), (odin)-[:PARENT_OF]->(baldr), (frigg)-[:PARENT_OF]->(baldr),
  (loki)-[:PARENT_OF]->(serpent), (loki)-[:PARENT_OF]->(sleipnir),
  (odin)-[:RIDES]->(sleipnir), (thor)-[:FIGHTS]->(serpent)`;

export const OVERVIEW = "MATCH (n)\nOPTIONAL MATCH (n)-[r]->(m)\nRETURN n, r, m LIMIT 100";
