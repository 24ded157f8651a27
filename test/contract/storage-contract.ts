import assert from "node:assert/strict";
import { NO_POSITION, toLogIndex, toTerm } from "../../pkg/base/index.ts";
import {
  encodeOperations,
  type GraphNode,
  type Operation,
  type Page,
  type PropertyValue,
  STORAGE_LIMITS,
  type Storage,
} from "../../pkg/storage/index.ts";
import { Entries } from "./entries.ts";
import { INCREMENT_CASES } from "./increment-contract.ts";
import {
  type CommandSamples,
  type ContractCase,
  type MachineUnderTest,
  stateMachineContract,
} from "./state-machine-contract.ts";
import { apply, at, codes, edge, put, type StorageCase } from "./storage-calls.ts";

/** One storage under test. */
export type StorageUnderTest = MachineUnderTest<Storage>;

export const GRAPH_SAMPLES: CommandSamples = {
  effective: (n) => encodeOperations([put(`n${n}`, { n }, ["L"])]),
  refused: encodeOperations([put("a"), { op: "delete_node", id: "zz" }]),
  refusal: "NOT_FOUND",
  senseless: [
    { type: 7, data: Buffer.from("{}") },
    { type: 7, data: Buffer.from('{"ops":[]}') },
    { type: 8, data: Buffer.from('{"query":"MATCH (n) RETURN n"}') },
  ],
};

/**
 * The test cases that every `Storage` must pass, including those of `stateMachineContract`, for any
 * test runner. Each case opens and destroys its own storage.
 */
export function storageContract(open: () => Promise<StorageUnderTest>): readonly ContractCase[] {
  const own = CASES.map(([title, body]) => ({
    title,
    run: async () => {
      const under = await open();
      try {
        await body(under.machine, new Entries());
      } finally {
        await under.destroy();
      }
    },
  }));
  return [...stateMachineContract(open, GRAPH_SAMPLES), ...own];
}

async function idsOf(storage: Storage, query: object): Promise<string[]> {
  const page = await storage.findNodes({ limit: 100, ...query }, await at(storage));
  return page.items.map((node) => node.id);
}

const CASES: readonly StorageCase[] = [
  ...INCREMENT_CASES,
  [
    "ST-1 put_node stores labels and properties, with the log index as the version",
    async (storage, log) => {
      await apply(storage, log.other("noop"), log.command([put("a", { x: 1 }, ["B", "A", "B"])]));
      const node = await storage.getNode("a", await at(storage));
      assert.deepEqual(node, { id: "a", labels: ["A", "B"], properties: { x: 1 }, version: 2 });
    },
  ],
  [
    "ST-2 writing equal content keeps the version and returns unchanged",
    async (storage, log) => {
      await apply(storage, log.command([put("a", { x: 1, y: { b: 1, a: 2 } })]));
      const results = await apply(storage, log.command([put("a", { y: { a: 2, b: 1 }, x: 1 })]));
      assert.deepEqual(results[0]?.ok && results[0].value, [
        { op: "put_node", id: "a", outcome: "unchanged", version: 1 },
      ]);
      assert.equal((await storage.getNode("a", await at(storage)))?.version, 1);
    },
  ],
  [
    "ST-3 a batch with one failing operation changes nothing (FC-155)",
    async (storage, log) => {
      const before = await storage.digest();
      const results = await apply(
        storage,
        log.command([put("a"), put("b"), edge("e", "a", "missing")]),
      );
      assert.deepEqual(codes(results), ["CONFLICT"]);
      assert.deepEqual(await storage.counts(await at(storage)), { nodes: 0, edges: 0 });
      assert.deepEqual((await storage.digest()).shards, before.shards);
    },
  ],
  [
    "ST-4 later operations of a batch see earlier ones",
    async (storage, log) => {
      const results = await apply(
        storage,
        log.command([
          put("a"),
          put("b"),
          edge("e", "a", "b"),
          { op: "patch_node", id: "a", properties: { seen: true } },
          { op: "delete_node", id: "b", detach: true },
        ]),
      );
      assert.deepEqual(codes(results), ["ok"]);
      assert.deepEqual(await idsOf(storage, {}), ["a"]);
      assert.deepEqual(await storage.counts(await at(storage)), { nodes: 1, edges: 0 });
      const [change] = await storage.changes(toLogIndex(0), 10);
      assert.deepEqual(
        change?.effects.map((effect) => effect.kind),
        ["node_put"],
      );
    },
  ],
  [
    "ST-5 a patch merges properties, null deletes, and a missing node is NOT_FOUND",
    async (storage, log) => {
      await apply(storage, log.command([put("a", { keep: 1, gone: 2, map: { x: 1 } }, ["L"])]));
      const results = await apply(
        storage,
        log.command([{ op: "patch_node", id: "a", properties: { gone: null, map: { y: 2 } } }]),
        log.command([{ op: "patch_node", id: "b", properties: {} }]),
      );
      assert.deepEqual(codes(results), ["ok", "NOT_FOUND"]);
      const node = await storage.getNode("a", await at(storage));
      assert.deepEqual(node?.properties, { keep: 1, map: { y: 2 } });
      assert.deepEqual(node?.labels, ["L"]);
    },
  ],
  [
    "ST-6 deleting a node with edges requires detach",
    async (storage, log) => {
      const results = await apply(
        storage,
        log.command([put("a"), put("b"), edge("e1", "a", "b"), edge("e2", "b", "a")]),
        log.command([{ op: "delete_node", id: "a" }]),
        log.command([{ op: "delete_node", id: "a", detach: true }]),
        log.command([{ op: "delete_edge", id: "e1" }]),
      );
      assert.deepEqual(codes(results), ["ok", "CONFLICT", "ok", "NOT_FOUND"]);
      assert.deepEqual(await storage.counts(await at(storage)), { nodes: 1, edges: 0 });
    },
  ],
  [
    "ST-7 of two conditional writes on one version exactly one succeeds (FC-153)",
    async (storage, log) => {
      const write = (x: number): Operation => ({
        op: "put_node",
        id: "a",
        properties: { x },
        if: { version: 1 },
      });
      const results = await apply(
        storage,
        log.command([put("a")]),
        log.command([write(1)]),
        log.command([write(2)]),
        log.command([{ op: "put_node", id: "a", if: { exists: false } }]),
      );
      assert.deepEqual(codes(results), ["ok", "ok", "VERSION_MISMATCH", "VERSION_MISMATCH"]);
      assert.deepEqual((await storage.getNode("a", await at(storage)))?.properties, { x: 1 });
    },
  ],
  [
    "ST-9 applies NornicDB's seven command types",
    async (storage, log) => {
      const send = (type: number, data: unknown) =>
        log.raw({
          Type: type,
          Data: Buffer.from(typeof data === "string" ? data : JSON.stringify(data)).toString(
            "base64",
          ),
          RequestID: "",
        });
      const node = (id: string, properties: object | null = {}) => ({
        id,
        labels: null,
        properties,
      });
      const link = { id: "e", startNode: "a", endNode: "b", type: "T", properties: null };
      const results = await apply(
        storage,
        send(1, node("a")),
        send(1, node("a")),
        send(2, node("a", { x: 1 })),
        send(2, node("zz")),
        send(7, { nodes: [node("b"), node("c", null)], edges: [link] }),
        send(4, { ...link, id: "e2" }),
        send(5, { edge_id: "e2" }),
        send(6, { node_id: "a", key: "y", value: "two" }),
        send(3, "c"),
        send(8, { query: "MATCH (n) RETURN n" }),
      );
      assert.deepEqual(codes(results), [
        "ok",
        "CONFLICT",
        "ok",
        "NOT_FOUND",
        "ok",
        "ok",
        "ok",
        "ok",
        "ok",
        "INVALID",
      ]);
      assert.deepEqual(await idsOf(storage, {}), ["a", "b"]);
      const a = await storage.getNode("a", await at(storage));
      assert.deepEqual(a?.properties, { x: 1, y: "two" });
      assert.deepEqual((await storage.getEdge("e", await at(storage)))?.from, "a");
    },
  ],
  [
    "ST-10 malformed operations are refused and advance the position (FC-175, FC-189)",
    async (storage, log) => {
      const ops = (json: string) =>
        log.raw({ Type: 7, Data: Buffer.from(`{"ops":${json}}`).toString("base64") });
      const deep = `${"[".repeat(50_000)}${"]".repeat(50_000)}`;
      const results = await apply(
        storage,
        log.bytes(""),
        log.bytes("[]"),
        log.raw({ Type: 7, Data: "not base64!" }),
        log.raw({ Type: 7, Data: "e30=", RequestID: 7 }),
        ops("[null]"),
        ops('[{"op":"put_node","id":"a","properties":{"__proto__":{"x":1}}}]'),
        ops(`[{"op":"put_node","id":"a","properties":{"x":${deep}}}]`),
        ops('[{"op":"put_node","id":"\\u0000"}]'),
      );
      assert.deepEqual(codes(results), Array(8).fill("INVALID"));
      assert.equal((await at(storage)).index, 8);
      assert.deepEqual(await idsOf(storage, {}), []);
      assert.equal(({} as { x?: number }).x, undefined);
    },
  ],
  [
    "ST-11 pages are in UTF-8 byte order and resume after their cursor",
    async (storage, log) => {
      const ids = ["b", "a", "\u{1f600}", "\uff5e", "ä", "B"];
      await apply(storage, log.command(ids.map((id) => put(id, {}, ["L"]))));
      const sorted = ["B", "a", "b", "ä", "\uff5e", "\u{1f600}"];
      const seen: string[] = [];
      let cursor: string | undefined;
      do {
        const page = await storage.findNodes({ label: "L", limit: 2, cursor }, await at(storage));
        seen.push(...page.items.map((node) => node.id));
        cursor = page.cursor;
      } while (cursor !== undefined);
      assert.deepEqual(seen, sorted);
    },
  ],
  [
    "ST-11 pages of large nodes, edges and changes end early and can be resumed",
    async (storage, log) => {
      const text = "x".repeat(STORAGE_LIMITS.pageCharsMax / 2);
      const ids = ["a", "b", "c"];
      for (const id of ids) await apply(storage, log.command([put(id, { text })]));
      for (const id of ids) {
        const loop = { ...edge(id, "a", "a"), properties: { text } };
        await apply(storage, log.command([loop as Operation]));
      }
      const position = await at(storage);
      const query = { nodeId: "a", direction: "both", limit: 100 } as const;
      const pages = [
        (cursor?: string) => storage.findNodes({ limit: 100, cursor }, position),
        (cursor?: string) => storage.findEdges({ ...query, cursor }, position),
      ];
      for (const page of pages) {
        const seen: string[] = [];
        let [cursor, count]: [string | undefined, number] = [undefined, 0];
        do {
          const { items, cursor: next }: Page<{ readonly id: string }> = await page(cursor);
          seen.push(...items.map(({ id }) => id));
          [cursor, count] = [next, count + 1];
        } while (cursor !== undefined);
        assert.deepEqual(seen, ids);
        assert.ok(count > 1, "the result must span several pages");
      }
      assert.ok((await storage.changes(NO_POSITION.index, 100)).length < 6);
    },
  ],
  [
    "ST-12 where matches by exact type and value, with and without an index",
    async (storage, log) => {
      await apply(
        storage,
        log.command([
          put("n1", { v: 1 }, ["L"]),
          put("n2", { v: "1" }, ["L"]),
          put("n3", { v: true }, ["L"]),
          put("n4", { v: [1, { a: 1, b: 2 }] }, ["L"]),
          put("n5", { v: null }, ["L"]),
          put("n6", {}, ["L"]),
          put("n7", { v: 1 }, ["M"]),
        ]),
      );
      const lookUpAll = async () => {
        const by = (value: PropertyValue) =>
          idsOf(storage, { label: "L", where: [{ property: "v", value }] });
        return [
          await by(1),
          await by("1"),
          await by(true),
          await by([1, { b: 2, a: 1 }]),
          await by(null),
          await idsOf(storage, { label: "L", where: [{ property: "v", value: 1, or: "1" }] }),
        ];
      };
      const expected = [["n1"], ["n2"], ["n3"], ["n4"], ["n5"], ["n1", "n2"]];
      assert.deepEqual(await lookUpAll(), expected);
      await apply(storage, log.command([{ op: "create_index", label: "L", property: "v" }]));
      assert.deepEqual(await lookUpAll(), expected);
      await apply(
        storage,
        log.command([put("n1", { v: 2 }, ["L"]), put("n7", { v: 1 }, ["L"])]),
        log.command([{ op: "delete_node", id: "n2" }]),
      );
      assert.deepEqual((await lookUpAll()).slice(0, 2), [["n7"], []]);
      assert.deepEqual(await storage.indexes(await at(storage)), [{ label: "L", property: "v" }]);
      await apply(storage, log.command([{ op: "drop_index", label: "L", property: "v" }]));
      assert.deepEqual((await lookUpAll())[0], ["n7"]);
    },
  ],
  [
    "ST-71 finds nodes by range and by id, with sorting and counting",
    async (storage, log) => {
      await apply(
        storage,
        log.command([
          put("a", { v: 3 }, ["L"]),
          put("b", { v: 1 }, ["L"]),
          put("c", { v: "1" }, ["L"]),
          put("d", {}, ["L"]),
          put("e", { v: 2.5 }, ["L"]),
          put("f", { v: 1 }, ["M"]),
        ]),
      );
      const within = (range: object) => idsOf(storage, { label: "L", ranges: [range] });
      assert.deepEqual(await within({ property: "v", gte: 1, lt: 3 }), ["b", "e"]);
      assert.deepEqual(await within({ property: "v", gt: "0" }), ["c"]);

      const pages = async (query: object) => {
        const seen: string[] = [];
        let cursor: string | undefined;
        do {
          const request = { label: "L", limit: 2, count: true, ...query, cursor };
          const page: Page<GraphNode> = await storage.findNodes(request, await at(storage));
          assert.equal(page.total, 5);
          seen.push(...page.items.map(({ id }) => id));
          cursor = page.cursor;
        } while (cursor !== undefined);
        return seen.join("");
      };
      assert.equal(await pages({}), "abcde");
      assert.equal(await pages({ orderBy: { property: "v" } }), "cbead");
      assert.equal(await pages({ orderBy: { property: "v", descending: true } }), "daebc");
      const byId = { ids: ["e", "x", "d", "a", "e", "c", "b", "f"] };
      assert.equal(await pages(byId), "abcde");
      assert.deepEqual(await idsOf(storage, { ...byId, label: "L" }), ["e", "d", "a", "c", "b"]);
      const [first, next] = ["e", "f"].map((id) => Buffer.from(id).toString("base64url"));
      assert.deepEqual(await idsOf(storage, { ids: ["e", "a"], cursor: first }), ["a"]);
      const sorted = { orderBy: { property: "v" }, cursor: first };
      for (const wrong of [{ ids: ["a"], cursor: next }, sorted])
        await assert.rejects(idsOf(storage, wrong), { code: "INVALID" });
    },
  ],
  [
    "ST-13 finds edges by node, direction and type, also after an endpoint changes",
    async (storage, log) => {
      await apply(
        storage,
        log.command([
          put("a"),
          put("b"),
          put("c"),
          edge("e1", "a", "b"),
          edge("e2", "b", "a", "LIKES"),
          edge("e3", "a", "a"),
        ]),
        log.command([edge("e1", "c", "b")]),
      );
      const find = async (nodeId: string, direction: "out" | "in" | "both", type?: string) =>
        (
          await storage.findEdges({ nodeId, direction, type, limit: 10 }, await at(storage))
        ).items.map((item) => item.id);
      assert.deepEqual(await find("a", "out"), ["e3"]);
      assert.deepEqual(await find("a", "in"), ["e2", "e3"]);
      assert.deepEqual(await find("a", "both"), ["e2", "e3"]);
      assert.deepEqual(await find("b", "both"), ["e1", "e2"]);
      assert.deepEqual(await find("b", "both", "LIKES"), ["e2"]);
      assert.deepEqual(await find("c", "out"), ["e1"]);
    },
  ],
  [
    "ST-14 the change stream lists each command's effects in order, and resumes at any index",
    async (storage, log) => {
      await apply(
        storage,
        log.command([put("a"), put("b")], { RequestID: "r1" }),
        log.command([{ op: "delete_node", id: "zz" }]),
        log.command([edge("e", "a", "b")]),
        log.command([{ op: "delete_node", id: "a", detach: true }]),
      );
      const all = await storage.changes(toLogIndex(0), 10);
      assert.deepEqual(
        all.map((c) => [c.index, c.requestId, c.effects.map((e) => e.kind)]),
        [
          [1, "r1", ["node_put", "node_put"]],
          [3, "", ["edge_put"]],
          [4, "", ["edge_deleted", "node_deleted"]],
        ],
      );
      assert.deepEqual(await storage.changes(toLogIndex(1), 1), [all[1]]);
      assert.deepEqual(await storage.changes(toLogIndex(4), 10), []);
    },
  ],
  [
    "ST-17 offline writes work until the first log entry is applied",
    async (storage) => {
      await storage.createNode("a", ["L"], {});
      await storage.createNode("b", [], {});
      await storage.createEdge({ id: "e", from: "a", to: "b", type: "T", properties: {} });
      await storage.setProperty("a", "x", 1);
      await storage.updateNode("b", ["M"], { y: 2 });
      await assert.rejects(async () => storage.createNode("a", [], {}), { code: "CONFLICT" });
      await storage.deleteEdge("e");
      await storage.deleteNode("b");
      assert.deepEqual((await storage.getNode("a", NO_POSITION))?.properties, { x: 1 });
      await storage.setWALPosition({ index: toLogIndex(7), term: toTerm(2) });
      assert.equal((await at(storage)).index, 7);
      await assert.rejects(storage.changes(toLogIndex(3), 10), { code: "COMPACTED" });
      await apply(storage, new Entries(7).other("noop"));
      await assert.rejects(async () => storage.createNode("c", [], {}), { code: "READ_ONLY" });
    },
  ],
  [
    "ST-19 refuses reads beyond the applied position, and invalid limits and cursors",
    async (storage) => {
      const ahead = { index: toLogIndex(5), term: toTerm(1) };
      await assert.rejects(storage.getNode("a", ahead), { code: "LAGGING" });
      for (const limit of [0, 10_001, 1.5]) {
        await assert.rejects(storage.findNodes({ limit }, NO_POSITION), { code: "INVALID" });
      }
      await assert.rejects(storage.findNodes({ limit: 1, cursor: "%%" }, NO_POSITION), {
        code: "INVALID",
      });
    },
  ],
];
