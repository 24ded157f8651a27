import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { Session } from "../../../../test/support/cypher/session.ts";
import { byteBudget } from "../../../base/index.ts";
import { float, type Value } from "../../../storage/values/index.ts";
import { APOC_PROCEDURES, CypherEngine } from "../index.ts";
import { APOC_FUNCTIONS } from "./functions.ts";

const engine = new CypherEngine({ procedures: APOC_PROCEDURES });
const memory = { queryBytesMax: 2 ** 21, total: byteBudget(2 ** 30) };
const session = new Session(engine, undefined, { memory });
session.run(`CREATE (:A {k: 1, j: '{"x": [1]}'})-[:R {w: 2}]->(:B {k: 2})`);

const evaluate = (expression: string, parameters: Record<string, Value> = {}): Value | undefined =>
  session.run(`MATCH p = (a)-[r]->(b) RETURN ${expression}`, new Map(Object.entries(parameters)))
    .rows[0]?.[0];

/** Each line is a call, and after the arrow its result in plain Cypher, or after `!` its error. */
const EXAMPLES = String.raw`
coll.toSet([2, 1, 2.0, null, null, [1], [1.0]]) → [2, 1, null, [1]]
coll.toSet([a, b, a]) → [a, b]
coll.toSet(null) → null
coll.toSet(1) ! expected List
coll.union(null, [1, 1]) → [1, 1]
coll.unionAll([1], [1]) → [1, 1]
coll.intersection([1], null) → []
coll.contains([null], null) → false
coll.containsSorted([1, 2], 2) → true
coll.containsAll([], []) → false
coll.containsAllSorted([1, 2], [2, 3]) → false
coll.indexOf([3, 4, 4], 4.0) → 1
coll.duplicates([1, 2, 2, 1, 1, 3]) → [2, 1]
coll.duplicatesWithCount([1, 2, 2]) → [{item: 2, count: 2}]
coll.frequencies([1, 2, 2]) → [{item: 1, count: 1}, {item: 2, count: 2}]
coll.frequenciesAsMap(['x', true, 'x']) → {x: 2, true: 1}
coll.dropDuplicateNeighbors([1, 1, 2, 1]) → [1, 2, 1]
coll.zip([1, 2], ['x']) → [[1, 'x'], [2, null]]
coll.pairs([1, 2]) → [[1, 2], [2, null]]
coll.pairsMin([1, 2, 3]) → [[1, 2], [2, 3]]
coll.pairWithOffset([1, 2], -1) → [[1, null], [2, 1]]
coll.partition([1, 2, 3], 2) → [[1, 2], [3]]
coll.partition([1], 0) ! batchSize must be positive
coll.set([1, 2], 1, 5) → [1, 5]
coll.set([1, 2], 2, 5) → [1, 2]
coll.insert([1, 2], 2, 5) → [1, 2, 5]
coll.insertAll([1, 2], 1, [5, 6]) → [1, 5, 6, 2]
coll.remove([1, 2, 3], 1, 9) → [1]
coll.flatten([1, [2, [3]], null]) → [1, 2, [3], null]
coll.flatten([1, [2, [3]]], true) → [1, 2, 3]
coll.fill('x', 2) → ['x', 'x']
coll.fill('x', 10000000) ! of memory
coll.combinations([1, 2, 3], 2, 3) → [[1, 2], [1, 3], [2, 3], [1, 2, 3]]
coll.combinations(range(1, 100), 50) ! of memory
coll.randomItem([7]) → 7
coll.randomItems([7], 2, true) → [7, 7]
coll.sum([1, 2]) → 3.0
coll.sum([1, 'x']) ! must be a LIST<NUMBER>, but contains STRING
coll.avg([]) → null
coll.sumLongs([9007199254740993, 1.9]) → 9007199254740994
coll.stdev([1, 3], false) → 1
coll.runningTotal([1, 0.5, 0.5]) → [1, 1.5, 2]
coll.sortText(['z', 'ä', 'B'], {locale: 'sv'}) → ['B', 'z', 'ä']
coll.sortText([], {language: 'sv'}) ! config key language is not supported
coll.sortNodes([a, b], 'k') → [b, a]
coll.sortMaps([{k: 2}, {}, {k: 1}], '^k') → [{}, {k: 1}, {k: 2}]
coll.sortMulti([{x: 1, y: 1}, {x: 1, y: 2}, {x: 0}], ['^x', 'y'], 5, 1) → [{x: 1, y: 2}, {x: 1, y: 1}]
any.property(r, 'w') → 2
any.properties(a, ['k']) → {k: 1}
map.fromPairs([['x', 1], ['y'], [null, 2]]) → {x: 1, y: null}
map.fromLists(['x'], [1]) → {x: 1}
map.fromLists(['x'], []) ! of the same size
map.fromValues(['x', 1]) → {x: 1}
map.fromValues(['x']) ! its size is odd
map.fromNodes('B', 'k')['2'].k → 2
map.groupBy([{g: 'x', v: 1}, {g: 'x', v: 2}, {}], 'g') → {x: {g: 'x', v: 2}}
map.groupByMulti([a, b], 'k')['1'] → [a]
map.merge(b, {k: null, x: 1}) → {k: null, x: 1}
map.mergeList([{x: 1}, {x: 2, y: 3}]) → {x: 2, y: 3}
map.setKey(null, 'x', 1) → {x: 1}
map.setEntry({x: 0}, 'x', 1) → {x: 1}
map.setPairs({x: 1}, [['y', 2]]) → {x: 1, y: 2}
map.setLists({x: 1}, ['y'], [2]) → {x: 1, y: 2}
map.setValues({x: 1}, ['y', 2]) → {x: 1, y: 2}
map.get({x: null}, 'x', 1) → null
map.get({}, 'x') ! has no key x
map.mget({x: 1}, ['x', 'y', 'z'], [0, 2], false) → [1, 2, null]
map.submap({x: 1, y: 2}, ['y']) → {y: 2}
map.values({x: 1}, ['y', 'x'], true) → [null, 1]
map.removeKey({m: {x: 1, y: 2}, l: [{x: 1}]}, 'x', {recursive: true}) → {m: {y: 2}}
map.removeKeys({x: 1, m: {x: 1}}, ['x']) → {m: {x: 1}}
map.clean({x: 1, y: '', z: null, v: 2}, ['x'], ['']) → {v: 2}
map.updateTree({i: 1, c: [{i: 2}]}, 'i', [[2, {v: 0}]]) → {i: 1, c: [{i: 2, v: 0}]}
map.flatten({x: {y: {z: 1}}}, '_') → {x_y_z: 1}
map.unflatten({x_y: 1, x_z: 2}, '_') → {x: {y: 1, z: 2}}
map.unflatten({x: 1, x_z: 2}, '_') ! conflicts with another key
map.sortedProperties({B: 1, a: 2}) → [['a', 2], ['B', 1]]
text.capitalize('éa b') → 'Éa b'
text.capitalizeAll('ab cd') → 'Ab Cd'
text.decapitalize('AB') → 'aB'
text.decapitalizeAll('AB CD') → 'aB cD'
text.swapCase('aB1') → 'Ab1'
text.camelCase('ONE_two three') → 'oneTwoThree'
text.upperCamelCase('') → ''
text.snakeCase('oneTwo Three') → 'one-two-three'
text.toUpperCase('oneTwo-three') → 'ONE_TWO_THREE'
text.clean('Öl, Café 2') → 'oelcafe2'
text.compareCleaned('a-b', 'A B') → true
text.indexOf('abab', 'b', 2) → 3
text.indexesOf('aaa', 'aa') → [0, 1]
text.indexesOf('ab', '') → [0, 1]
text.join(['x', null], '-') → 'x-null'
text.lpad('7', 3, '0') → '007'
text.rpad('abc', 2) → 'abc'
text.repeat('ab', 2) → 'abab'
text.repeat('ab', 10000000) ! of memory
text.slug(' a, b ', '$&') → 'a$&b'
text.random(3, 'x') → 'xxx'
text.format('%2$s %1$05d %<x %%', [26, [1.0]]) → '[1.0] 00026 1a %'
text.format('%,.2f|%.2f|%-9.1e|', [-1234.5, 1.005, 99.9], 'de') → '-1.234,50|1,01|1,0e+02  |'
text.format('%d', [1.5]) ! cannot format a value of the type FLOAT
text.format('%tY', [1]) ! %t is not supported
text.format('%.500e', [0.5]) → '5.' + apoc.text.repeat('0', 500) + 'e-01'
text.format('%.2d', [1]) ! %.2d is not supported
text.format('%s', []) ! has no value
text.toCypher({s: "it's", d: date('2020-01-02'), n: [1, 2]}, {skipValues: [2]}) → "{d:date('2020-01-02'),n:[1],s:'it\\'s'}"
text.toCypher(r, {start: 'x', keepKeys: ['k']}) → '(x)-[:R {}]->(:B {k:2})'
text.base64Encode('é?>') → 'w6k/Pg=='
text.base64Decode('w6k/Pg') → 'é?>'
text.base64Decode('w6k_Pg') ! not valid Base64
text.base64UrlEncode('é?>') → 'w6k_Pg=='
text.base64UrlDecode('w6k_Pg==') → 'é?>'
text.urlencode('a é~*') → 'a+%C3%A9%7E*'
text.urldecode('a+%C3%A9') → 'a é'
text.urldecode('100%') ! two hexadecimal digits
text.byteCount('é') → 2
text.bytes('é', 'utf-16') → [254, 255, 0, 233]
text.bytes('', 'EBCDIC') ! charset EBCDIC is not supported
text.charAt('a', 1) → null
text.hexCharAt('é', 0) → '00E9'
text.code(233) → 'é'
text.hexValue(65536) → '00010000'
text.distance('kitten', 'sitting') → 3
text.levenshteinDistance('', 'ab') → 2
text.levenshteinSimilarity('', '') → 1.0
text.fuzzyMatch('abcd', 'abxy') → false
text.hammingDistance('karolin', 'kathrin') → 3
text.jaroWinklerDistance('MARTHA', 'MARHTA') - 0.0389 < 0.0001 → true
text.sorensenDiceSimilarity('night', 'Nacht') → 0.25
text.phonetic('Ashcraft, Tymczak Pfister') → 'A261T522P236'
text.doubleMetaphone('Schmidt Knight laugh Thumb') → 'XMTNTLF0M'
text.replace('a1b22', '(?<n>\d)+', '[$1\$]') → 'a[1$]b[2$]'
text.replace('ab', '', '-') → '-a-b-'
text.replace('a', 'a', '$1') ! names no group
text.replace('a', '\Ga', '') ! \G in a search
text.regreplace('aab', '(a)\1', '$12') → 'a2b'
text.split(',a,,b,,', ',') → ['', 'a', '', 'b']
text.split('a,b,', ',', -1) → ['a', 'b', '']
text.split('a b c', '\s', 2) → ['a', 'b c']
text.split(apoc.text.repeat('x ', 2500), ' +') → [x IN range(1, 2500) | 'x']
text.split('a', '(') ! Invalid regular expression
text.regexGroups('ab', '(?:(a)|(b))+(c)?') → [['ab', 'a', 'b', null]]
text.regexGroupsByName('a1', '(?<x>a)(?<y>b)?') → [{group: 'a', matches: {x: 'a'}}]
convert.toMap(r) → {w: 2}
convert.toList(p) → [a, r, b]
convert.toSet(1) → [1]
convert.toNode(r) → null
convert.toRelationship(r) → r
convert.toNodeList([a, 1]) → [a, null]
convert.toRelationshipList(r) → [r]
convert.toJson([1.0, 9007199254740993, 'a"', null, {t: localtime('10:00')}]) → '[1.0,9007199254740993,"a\\"",null,{"t":"10:00:00"}]'
convert.toJson(b) → '{"id":"' + elementId(b) + '","type":"node","labels":["B"],"properties":{"k":2}}'
convert.toSortedJsonMap({B: 1, a: 2}, false) → '{"B":1,"a":2}'
convert.fromJsonMap("{x: 1.0, 'y': [9007199254740993, 1e2] /* note */}") → {x: 1.0, y: [9007199254740993, 100.0]}
convert.fromJsonMap('[]') ! Expected JSON for a MAP, but got LIST
convert.fromJsonMap('{"x": 1') ! Invalid JSON at offset 7
convert.fromJsonList('[1] 2') ! expected the end
convert.fromJsonList('[{"x": 1}, {}]', '$[*].x') → [1, null]
convert.fromJsonList('[{"x": 1}, {"y": {"x": 2}}]', '$..x', []) → [1, 2]
convert.getJsonProperty(a, 'j', 'x[-1]') → 1
convert.getJsonPropertyMap(a, 'j') → {x: [1]}
json.path('[]', '$[' + apoc.text.repeat(' ', 50000)) ! is not supported
json.path('[1, 2, 3]', '$[ 1: ]') → [2, 3]
json.path('{"x": 1}', "$['x']", ['ALWAYS_RETURN_LIST']) → [1]
json.path('{}', '$.x', []) ! selects nothing
json.path('[]', '$[?(@.x)]') ! no filters or functions
json.path('[]', '$', ['AS_PATH_LIST']) ! AS_PATH_LIST is not supported
create.uuid() =~ '[-0-9a-f]{36}' → true
create.uuidBase64() <> apoc.create.uuidBase64() → true
create.uuidHexToBase64('00000000-0000-0000-0000-0000000000ff') → 'AAAAAAAAAAAAAAAAAAAA/w'
create.uuidBase64ToHex('AAAAAAAAAAAAAAAAAAAA/w') → '00000000-0000-0000-0000-0000000000ff'
create.vNode(['V'], {x: 1}).x → 1
create.virtual.fromNode(a, ['k']).j → null
create.vRelationship(a, 'V', {x: 1}, b).x → 1
path.create(b, [r]) = apoc.path.combine(apoc.path.slice(p, 1), apoc.path.create(b, [r])) → true
path.elements(apoc.path.slice(p, 0, 0)) → [a]
path.combine(p, p) ! must start where the first one ends
meta.nodes.count() → 2
meta.nodes.count(['A', 'B'], {rels: ['R<']}) → 1
meta.cypher.type([1]) → 'LIST OF INTEGER'
cypher.runFirstColumnMany('MATCH (a)-->(x) RETURN x.k + $n', {a: a, n: 1}) → [3]
cypher.runFirstColumnSingle('UNWIND [1, 0] AS x RETURN 1 / x', {}) → 1
cypher.runFirstColumnSingle('CREATE (n) RETURN n', {}) ! may only read
`
  .trim()
  .split("\n");

describe("APOC functions", () => {
  it.each(EXAMPLES)("%s", (line) => {
    const [call, outcome, expected = ""] = line.split(/ ([→!]) /);
    const actual = () => evaluate(`apoc.${call}`);
    if (outcome === "!") expect(actual).toThrow(expected);
    else expect(actual()).toStrictEqual(evaluate(expected));
  });

  it("give a result or a query error for arguments of any type", async () => {
    const values = [
      "null",
      "-1",
      "1.5",
      "''",
      "'('",
      "[]",
      "[null, 'x']",
      "[[1]]",
      "{x: 1}",
      "a",
      "p",
    ];
    const [samples] = session.run(
      `MATCH p = (a)-->() RETURN ${values.map((one, at) => `${one} AS c${at}`)}`,
    ).rows;
    for (const { name, parameters } of APOC_FUNCTIONS) {
      const text = `RETURN ${name}(${parameters.map((_, at) => `$a[${at}]`)})`;
      const lists = await fc.sample(
        fc.array(fc.constantFrom(...(samples as Value[])), { minLength: 4, maxLength: 4 }),
        { seed: 7, numRuns: 25 },
      );
      for (const list of lists) {
        try {
          expect(session.run(text, new Map([["a", list]])).rows[0]?.[0]).not.toBeUndefined();
        } catch (error) {
          expect(error, text).toHaveProperty("name", "CypherError");
        }
      }
    }
  });
});

const lists = fc.array(fc.constantFrom<Value>(1, float(1), 2, "1", "x", [1], new Map([["k", 1]])), {
  maxLength: 6,
});
const distinct = (list: string): string =>
  `reduce(s = [], x IN ${list} | CASE WHEN x IN s THEN s ELSE s + [x] END)`;
const onlyIn = (list: string, other: string): string => `[x IN ${list} WHERE NOT x IN ${other}]`;

it.each([
  ["coll.union($l, $m)", distinct("$l + $m")],
  ["coll.intersection($l, $m)", distinct("[x IN $l WHERE x IN $m]")],
  ["coll.subtract($l, $m)", distinct(onlyIn("$l", "$m"))],
  ["coll.removeAll($l, $m)", onlyIn("$l", "$m")],
  ["coll.disjunction($l, $m)", distinct(`${onlyIn("$l", "$m")} + ${onlyIn("$m", "$l")}`)],
  ["coll.occurrences($l, 1)", "size([x IN $l WHERE x = 1])"],
  ["coll.containsDuplicates($l)", `size(${distinct("$l")}) < size($l)`],
  ["coll.different($l)", `size(${distinct("$l")}) = size($l)`],
  ["coll.isEqualCollection($l, $m)", "apoc.coll.sort($l) = apoc.coll.sort($m)"],
  ["coll.isEqualCollection($l, apoc.coll.shuffle($l))", "true"],
  [
    "coll.max([x IN $l | size(valueType(x))])",
    "COLLECT { UNWIND $l AS x RETURN max(size(valueType(x))) }[0]",
  ],
  ["coll.min([x IN $l | valueType(x)])", "COLLECT { UNWIND $l AS x RETURN min(valueType(x)) }[0]"],
  ["convert.fromJsonList(apoc.convert.toJson([$l, $m]))", "[$l, $m]"],
  ["cypher.runFirstColumnSingle('RETURN ' + apoc.text.toCypher($l), {})", "$l"],
])("apoc.%s equals %s", async (call, expected) => {
  const property = fc.property(lists, lists, (l, m) => {
    expect(evaluate(`apoc.${call}`, { l, m })).toStrictEqual(evaluate(expected, { l, m }));
  });
  await fc.assert(property, { seed: 19, numRuns: 40 });
});

it("reads and writes the JSON of JavaScript", async () => {
  const property = fc.property(
    fc.jsonValue({ stringUnit: fc.constantFrom(...'a"\\\n\u0001é😀') }),
    (value) => {
      const text = JSON.stringify([value]);
      // An integer beyond 64 bits is an error, as it is in Cypher.
      fc.pre(!/\d{19}/.test(text));
      const written = evaluate("apoc.convert.toJson(apoc.convert.fromJsonList($text))", { text });
      expect(JSON.parse(written as string)).toEqual(JSON.parse(text));
    },
  );
  await fc.assert(property, { seed: 19, numRuns: 100 });
});

it.each([
  ["coll.zipToRows([1, 2], ['x']) YIELD value", "[[1, 'x'], [2, null]]"],
  ["coll.partition([1, 2, 3], 2) YIELD value", "[[1, 2], [3]]"],
  ["coll.pairWithOffset([1, 2], 1) YIELD value", "[[1, 2], [2, null]]"],
  ["coll.split([0, 1, 0, 0, 2, 3], 0) YIELD value", "[[1], [2, 3]]"],
  [
    "coll.elements([0, 'x', 2.5], 5, 1) YIELD _1s, _1i, _2i, elements WITH [_1s, _1i, _2i, elements] AS value",
    "[['x', null, 2, 2]]",
  ],
  ["text.phoneticDelta('Robert', 'Rubin') YIELD delta AS value", "[2]"],
  ["create.uuids(2) YIELD row AS value", "[0, 1]"],
  [
    "create.vNodes(['V'], [{x: 1}]) YIELD node WITH [labels(node), node.x] AS value",
    "[[['V'], 1]]",
  ],
  [
    "create.virtualPath(['V'], {x: 1}, 'T', {}, [], {x: 2}) YIELD rel WITH [startNode(rel).x, endNode(rel).x] AS value",
    "[[1, 2]]",
  ],
  [
    "create.clonePathsToVirtual([p, p]) YIELD path WITH DISTINCT path WITH [n IN nodes(path) WHERE n <> a | n.k] AS value",
    "[[1, 2]]",
  ],
  [
    "convert.toTree([p, p], true, {nodes: {B: ['-k']}}) YIELD value AS t WITH [t.k, size(t.r), t.r[0]['r.w'], t.r[0].k] AS value",
    "[[1, 1, 2, null]]",
  ],
])("CALL apoc.%s", (call, expected) => {
  expect(evaluate(`COLLECT { CALL apoc.${call} RETURN value }`)).toStrictEqual(evaluate(expected));
});
