import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { TextGenerator } from "../../../../test/support/fulltext/generator.ts";
import {
  allRows,
  openQueryFixture,
  type QueryFixture,
} from "../../../../test/support/query-fixture.ts";

const JSON_ROWS = { kind: "json", jsonFormat: "readable" } as const;
const FAILED = "Neo.ClientError.Procedure.ProcedureCallFailed";
const SEARCH = `CALL db.index.fulltext.queryNodes('fruit', $query, $options) YIELD node, score
  RETURN node.id, round(score, 4)`;

let db: QueryFixture;
beforeEach(async () => {
  db = await openQueryFixture();
  await db.rows("CREATE FULLTEXT INDEX fruit FOR (n:Fruit|Nut) ON EACH [n.title, n.body, n.tag]");
  await db.rows(`CREATE
    (:Fruit {id: 1, title: 'Red apple', body: 'an apple a day', tag: 'g_1'}),
    (:Fruit:Nut {id: 2, title: 'Green apple pie', body: 'bake the pie slowly', tag: 'g_1'}),
    (:Nut {id: 3, title: 'Pear', body: ['red pear', 'ripe fruit'], tag: 'g_2'}),
    (:Fruit {id: 4, title: 'Plum', body: 7, tag: 'g-3'}),
    (:Fruit {id: 5, title: date('2020-01-01')}), (:Other {id: 6, title: 'apple'})`);
});
afterEach(() => db.close());

const format = (rows: readonly unknown[][]) => rows.map((row) => row.join(": ")).join(", ");
const search = async (query: string | null, options = {}) =>
  format(await db.rows(SEARCH, { query, options }));

async function begin(options = {}) {
  const transaction = await db.queries.begin(options);
  const rows = async (text: string, parameters = {}) =>
    allRows(await transaction.run(text, parameters, JSON_ROWS));
  return { rows, commit: () => transaction.commit() };
}

describe("db.index.fulltext.queryNodes", () => {
  it("returns the documents and scores that Lucene computes", async () => {
    const expected = {
      apple: "1: 0.7435, 2: 0.2438",
      "red pie": "2: 0.8693, 1: 0.517, 3: 0.4458",
      "red-pie": "2: 0.8693, 1: 0.517, 3: 0.4458",
      "red AND apple": "1: 1.2605",
      '"apple pie"': "2: 0.6673",
      '"pie apple"': "",
      "title:(pear plum)": "3: 0.6636, 4: 0.6636",
      "nope:red": "",
      "apple -pie": "1: 0.7435",
      "NOT apple": "",
      "app*": "1: 2, 2: 1",
      "*um": "4: 1",
      "*:*": "1: 1, 2: 1, 3: 1, 4: 1",
      "aple~": "1: 0.5576, 2: 0.4127",
      "pear^3 apple": "3: 3.3283, 1: 0.7435, 2: 0.2438",
      'tag:"g_1" AND (\\Red)': "1: 0.8602",
      "/\\w_\\d/": "1: 1, 2: 1, 3: 1",
      "/(.*.*)*(.*.*)*m/": "4: 1",
    };
    for (const [query, hits] of Object.entries(expected))
      expect(await search(query), query).toBe(hits);
  });

  it("applies skip, limit and analyzer", async () => {
    expect(await search("red pie", { skip: 1 })).toBe("1: 0.517, 3: 0.4458");
    expect(await search("red pie", { skip: 1, limit: 1 })).toBe("1: 0.517");
    expect(await search("red pie", { limit: 0 })).toBe("");
    expect(await search("red pie", { limit: null })).toBe(await search("red pie"));
    expect(await search("pears")).toBe("");
    expect(await search("pears", { analyzer: "english" })).toBe(await search("pear"));
  });

  it("takes another query in each row, and its nodes can be matched and written", async () => {
    await db.rows(`UNWIND ['plum', 'pear'] AS word
      CALL db.index.fulltext.queryNodes('fruit', word) YIELD node
      SET node.title = 'sold' CREATE (node)-[:SOLD {note: word + ' crate'}]->(:Shop)`);
    const sold = `CALL db.index.fulltext.queryNodes('fruit', 'sold') YIELD node
      MATCH (node)-[r]->(:Shop) RETURN node.id, r.note`;
    expect(format(await db.rows(sold))).toBe("3: pear crate, 4: plum crate");
  });

  it.each([
    ["(red", "expected a closing parenthesis but found the end at character 5"],
    ["a/b", "the regular expression has no closing / at character 2"],
    ["red AND", "expected a term but found the end at character 8"],
    ["", "expected a term but found the end at character 1"],
    ['"red', "the phrase has no closing quotation mark"],
    ["red^", "^ must be followed by a number"],
    ["red\\", "the backslash escapes nothing"],
    ["red~1.5", "the edit distance must be an integer"],
    ["[a b]", "expected TO but found 'b'"],
    ["/(a/", "has no closing )"],
    ["/<1-5>/", "has a numeric interval, which is not supported"],
    ["(".repeat(5_000), "more than 100 nested parentheses"],
    ["a ".repeat(7_000), "more than 20000 terms"],
    ["a".repeat(100_001), "longer than 100000 characters"],
  ])("rejects the malformed search string %#", async (query, problem) => {
    const error = await search(query).catch((thrown) => thrown);
    expect(error.code).toBe(FAILED);
    expect(error.message).toContain(problem);
    expect(error.message).toContain("org.apache.lucene.queryparser.classic.ParseException");
  });

  it.each([
    ["queryNodes('absent', 'a')", "There is no such fulltext schema index: absent"],
    ["queryRelationships('fruit', 'a')", "use db.index.fulltext.queryNodes"],
    ["queryNodes('fruit', null)", "queryString must not be null"],
    ["queryNodes('fruit', 'a', {limt: 1})", "Unknown option limt"],
    ["queryNodes('fruit', 'a', {limit: -1})", "limit must be a non-negative integer"],
    ["queryNodes('fruit', 'a', {skip: '1'})", "skip must be a non-negative integer"],
    ["queryNodes('fruit', 'a', {analyzer: 'klingon'})", "must be one of cjk, english"],
  ])("rejects %s", async (call, message) => {
    await expect(db.rows(`CALL db.index.fulltext.${call}`)).rejects.toThrow(message);
  });
});

it("searches relationships, and properties whose names begin with $", async () => {
  await db.rows("CREATE FULLTEXT INDEX notes FOR ()-[r:A|B]-() ON EACH [r.`$note`]");
  const find = `CALL db.index.fulltext.queryRelationships('notes', '$note:ripe') YIELD relationship
    RETURN type(relationship), startNode(relationship).id`;
  const create = `MATCH (n {id: 1})
    CREATE (n)-[:A {\`$note\`: 'ripe'}]->(n), (n)-[:B {\`$note\`: 'not ripe'}]->(n), (n)-[:C {\`$note\`: 'ripe'}]->(n)`;
  expect(format(await db.rows(`${create} WITH n ${find}`))).toBe("A: 1, B: 1");
  expect(format(await db.rows(find))).toBe("A: 1, B: 1");
  await db.rows("MATCH (n {id: 1}) DETACH DELETE n");
  expect(await db.rows(find)).toEqual([]);
});

it("lists the analyzers, and has no refresh to wait for", async () => {
  const list = "CALL db.index.fulltext.listAvailableAnalyzers() YIELD analyzer, stopwords";
  expect(format(await db.rows(`${list} RETURN analyzer, size(stopwords)`))).toBe(
    "cjk: 35, english: 33, standard-no-stop-words: 0",
  );
  const wait = "CALL db.index.fulltext.awaitEventuallyConsistentIndexRefresh() RETURN 1";
  expect(await db.rows(wait)).toEqual([[1]]);
});

it("searches an index that was dropped and created again with another definition", async () => {
  expect(await search("apples")).toBe("");
  await db.rows("DROP INDEX fruit");
  await expect(search("apple")).rejects.toThrow("There is no such fulltext schema index");
  await db.rows(`CREATE FULLTEXT INDEX fruit FOR (n:Other) ON EACH [n.title]
    OPTIONS {indexConfig: {\`fulltext.analyzer\`: 'english'}}`);
  expect(await search("apples")).toBe("6: 0.1308");
});

describe("in a transaction", () => {
  it("FT-2 a search sees the transaction's writes, with the scores that they have once committed", async () => {
    const generator = new TextGenerator(5);
    const hits = async (rows: QueryFixture["rows"], query: string) =>
      (await rows(SEARCH, { query, options: {} })).map(String).sort();
    let id = 6;
    for (let round = 0; round < 12; round += 1) {
      const mine = await begin();
      for (let count = 0; count < 12; count += 1) {
        const change = generator.pick([
          "SET n += $document",
          "SET n.title = $document.title",
          "REMOVE n.body",
          "SET n.other = 1",
          "REMOVE n:Fruit",
          "SET n:Nut",
          "DELETE n",
        ]);
        const parameters = {
          document: generator.document(),
          id: ++id,
          old: 1 + generator.below(id),
        };
        await mine.rows("CREATE (n:Fruit {id: $id}) SET n += $document", parameters);
        await mine.rows(`MATCH (n {id: $old}) ${change}`, parameters);
      }
      const before = new Map<string, unknown>();
      for (const query of ["*:*", "*", ...Array.from({ length: 12 }, () => generator.validQuery())])
        before.set(query, await hits(mine.rows, query));
      await mine.commit();
      for (const [query, seen] of before) expect(seen, query).toEqual(await hits(db.rows, query));
    }
  });

  it("every row's search sees the statement's writes", async () => {
    const each = `UNWIND ['quince', 'apple', 'jam', 'quince'] AS word
      CALL db.index.fulltext.queryNodes('fruit', word) YIELD node, score RETURN word, node.id, score`;
    const create = "CREATE (:Nut {id: 7, title: 'Quince jam', body: ['apple', 'Quince jam']})";
    const uncommitted = await db.rows(`${create} WITH 1 AS one ${each}`);
    expect(uncommitted).toHaveLength(6);
    expect(uncommitted).toEqual(await db.rows(each));
  });

  it("SERIALIZABLE searches one snapshot", async () => {
    const mine = await begin({ serializable: true });
    const apple = async () => format(await mine.rows(SEARCH, { query: "apple", options: {} }));
    const before = await apple();
    await db.rows("MATCH (n {id: 1}) SET n.title = 'Quince', n.body = null");
    expect(await search("apple")).not.toBe(before);
    expect(await apple()).toBe(before);
  });

  it.each([
    ["CREATE (:Nut {title: 'quince'})", true],
    ["MATCH (n:Other) SET n:Nut", true],
    ["MATCH (n {id: 4}) SET n.body = 'quince'", true],
    ["MATCH (n {id: 4}) DELETE n", true],
    ["MATCH (n {id: 4}) SET n.price = 1", false],
  ])("SERIALIZABLE validates a search against %s", async (write, conflicts) => {
    const mine = await begin({ serializable: true });
    await mine.rows(SEARCH, { query: "quince apple", options: {} });
    await mine.rows("CREATE (:Report)");
    await db.rows(write);
    if (conflicts) await expect(mine.commit()).rejects.toMatchObject({ isTransient: true });
    else await mine.commit();
  });
});
