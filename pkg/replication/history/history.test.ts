import { describe, expect, it } from "vitest";
import { SimDisk, seededRandom, VirtualTime } from "../../../test/support/index.ts";
import { silentLogger } from "../../runtime/index.ts";
import { checkTimeline, timelineOf } from "./bookmarks.ts";
import { HistoryGate } from "./gate.ts";
import { compareHistories, TIMELINES_MAX } from "./history.ts";
import { readStoredHistory } from "./history-file.ts";
import { NodeHistory } from "./node-history.ts";

/** A node whose log is a list of entries with unique contents. */
class ModelNode {
  entries = [];
  compacted = 0;
  commit = 0;
  term = 0;
  role = "follower";
  leaderId = null;
  yieldedTo;

  constructor(world, name) {
    this.world = world;
    this.name = name;
    this.disk = new SimDisk({ time: world.time, random: world.random.fork(name) });
    const node = this;
    const at = (index) => ({ index, term: node.entries[index - 1]?.term ?? 0 });
    this.log = {
      get base() {
        return at(node.compacted);
      },
      get last() {
        return at(node.entries.length);
      },
      outline: () => ({
        terms: this.entries
          .slice(this.compacted)
          .filter(({ term }, offset, all) => term !== all[offset - 1]?.term)
          .map(({ index, term }) => ({ first: index, term })),
      }),
      read: (from, to) => this.entries.slice(from - 1, to),
    };
    this.open();
  }

  open() {
    const { random, time, salvages } = this.world;
    const deps = { log: this.log, logger: silentLogger, fileSystem: this.disk, directory: "/" };
    this.history = new NodeHistory({ ...deps, nodeId: this.name, random });
    this.gate = new HistoryGate({ ...deps, history: this.history, salvages, clock: time });
    this.gate.bind({
      view: () => ({ ...this, commitIndex: this.commit }),
      yieldTo: (peer) => Object.assign(this, { yieldedTo: peer, role: "follower" }),
      fail: (error) => expect.unreachable(String(error)),
    });
  }

  lead(term, writes, cause = "election") {
    Object.assign(this, { term, role: "leader" });
    this.history.begin(term, cause);
    return this.append(1, "noop").append(writes);
  }

  append(count, kind = "command") {
    for (let n = 0; n < count; n += 1) {
      this.entries.push({ index: this.entries.length + 1, term: this.term, kind });
    }
    this.commit = this.entries.length;
    return this;
  }

  copy(source, upTo = source.entries.length) {
    this.history.follow(source.history.current());
    const entries = source.entries.slice(0, upTo);
    return Object.assign(this, { entries, commit: upTo, term: source.term, role: "follower" });
  }
}

function nodes(names, { seed = 1, salvages = false } = {}) {
  const world = { time: new VirtualTime(), random: seededRandom(seed), salvages };
  return [...names].map((name) => new ModelNode(world, name));
}

/** Exchanges reports until they settle, and returns how each node judges the other. */
function meet(a, b) {
  for (let round = 0; round < 3; round += 1) {
    a.gate.examine(b.name, b.gate.report());
    b.gate.examine(a.name, a.gate.report());
  }
  const judged = (own, other) => own.gate.conflicts.find(({ peer }) => peer === other.name);
  return [judged(a, b)?.relation ?? "none", judged(b, a)?.relation ?? "none"].join(" ");
}

const save = (node) => node.world.time.run(Promise.resolve(node.history.sync()), { ticksMax: 100 });

function relationOfEntries(a, b) {
  let common = 0;
  while (common < a.length && a[common] === b[common]) common += 1;
  if (common === a.length) return { kind: common === b.length ? "equal" : "ancestor", common };
  if (common === b.length) return { kind: "descendant", common };
  return { kind: common === 0 ? "foreign" : "forked", common };
}

describe("histories", () => {
  it("HI-1 HI-3 relate as the entries do, although terms and indexes are reused", () => {
    const kinds = new Set();
    for (let seed = 1; seed <= 200; seed += 1) {
      const all = nodes("abcd", { seed });
      const { random } = all[0].world;
      for (let step = 0; step < 25; step += 1) {
        const node = random.pick(all);
        const other = random.pick(all);
        if (random.chance(1, 2)) {
          node.lead(Math.max(1, node.log.last.term + random.below(2)), random.below(3));
        } else node.copy(other, random.below(other.entries.length + 1));
        node.compacted = random.below(node.entries.length + 1);
        const third = random.pick(all);
        const expected = relationOfEntries(node.entries, third.entries);
        const actual = compareHistories(node.history.current(), third.history.current());
        expect(actual, `seed ${seed}`).toEqual(expected);
        kinds.add(expected.kind);
      }
    }
    expect(kinds.size).toBe(5);
  });

  it("HI-2 survive a power failure, without a timeline that wrote nothing", async () => {
    const [a] = nodes("a");
    const written = a.lead(1, 3, "start").history.current();
    a.history.begin(1, "start");
    await save(a);
    a.disk.crash();
    a.open();
    expect(a.append(1).history.current()).toEqual({ ...written, last: 5 });
  });

  it("are unknown rather than wrong after a flipped bit", async () => {
    const [a] = nodes("a");
    await save(a.lead(1, 3));
    a.disk.open("/history.json", "write").write(Buffer.from("z"), 40);
    a.open();
    expect(a.history.current()).toMatchObject({ origin: null, timelines: [{ id: null }] });
  });

  it("keep their origin beyond the limit of timelines", () => {
    const [a, b] = nodes("ab");
    for (let start = 0; start < TIMELINES_MAX + 5; start += 1) a.lead(1, 0, "start");
    expect(a.history.current().timelines).toHaveLength(TIMELINES_MAX);
    expect(meet(a, b.lead(1, 1))).toBe("foreign foreign");
  });

  it("HI-3 are acquired by a log that an earlier release wrote", () => {
    const [a, b, c] = nodes("abc");
    Object.assign(a, { term: 2 }).append(20).lead(3, 5).role = "follower";
    Object.assign(b, { entries: [...a.entries], commit: a.commit, term: 3, compacted: 24 });
    expect(meet(a, b)).toBe("none none");
    expect(b.lead(4, 1).history.current().origin).toEqual(a.history.current().origin);
    expect(meet(b, c.lead(2, 3))).toBe("foreign foreign");
  });
});

describe("the gate", () => {
  it("HI-4 refuses other committed entries, and stores the conflict", async () => {
    const [a, b] = nodes("ab");
    b.copy(a.lead(2, 9), 4).lead(3, 2).role = "follower";
    a.role = "follower";
    expect(meet(a, b)).toBe("forked forked");
    await save(a);
    expect(readStoredHistory({ fileSystem: a.disk, directory: "/", log: a.log }).conflicts).toEqual(
      [
        {
          peer: "b",
          relation: "forked",
          commonIndex: 4,
          ownIndex: 10,
          peerIndex: 7,
          peerLeads: false,
        },
      ],
    );
  });

  it("HI-5 refuses a leader that lacks committed entries, but not uncommitted ones", () => {
    const [a, b] = nodes("ab");
    b.copy(a.lead(2, 9), 4).lead(3, 0).commit = 4;
    expect(meet(a, b)).toBe("forked forked");
    a.commit = 4;
    expect(meet(a, b)).toBe("none none");
  });

  it("HI-5 refuses a leader that it admitted while this node was empty", () => {
    const [a, b, c] = nodes("abc");
    const refusal = c.gate.examine("a", a.lead(5, 9).gate.report());
    expect(refusal()).toBeUndefined();
    c.copy(b.lead(2, 3));
    expect(refusal()).toContain("foreign");
  });

  it("HI-6 refuses a term that was used twice, even for uncommitted entries", () => {
    const [a, b] = nodes("ab");
    b.copy(a.lead(2, 3)).lead(3, 5);
    Object.assign(a.lead(3, 1), { role: "follower", commit: 4 });
    expect(meet(a, b)).toBe("forked forked");
  });

  it.each([
    ["b", 3, "failover", "none none"],
    ["b", 3, "forced", "none none"],
    ["a", 3, "forced", "none none"],
    ["a", 3, "failover", "forked forked"],
    ["b", 3, "election", "forked forked"],
    ["b", 2e12, "forced", "forked forked"],
  ])("HI-7 in a pair, a fork by %s in epoch %i, cause %s: %s", (name, term, cause, expected) => {
    const [a, c, primary] = nodes(`ac${name}`, { salvages: true });
    c.copy(a.lead(2, 9));
    expect(meet(c, primary.copy(a, 4).lead(term, 2, cause))).toBe(expected);
  });

  it("HI-8 isolates the side that has neither the leader nor more nodes", () => {
    const [a, b, c] = nodes("abc");
    b.copy(a.lead(2, 3));
    c.lead(2, 3);
    meet(a, b);
    meet(a, c);
    meet(b, c);
    expect([a, b, c].map(({ gate }) => gate.isIsolated)).toEqual([false, false, true]);
  });

  it("HI-9 knows of a peer with more committed entries", () => {
    const [a, b] = nodes("ab");
    meet(a, b.copy(a.lead(2, 9), 4));
    expect([a.gate.peerAhead(), b.gate.peerAhead()]).toEqual([undefined, "a"]);
  });

  it.each([
    [0, "none none", "a"],
    [1, "forked forked", undefined],
  ])("HI-10 in a pair, a side with %i writes leaves %s", (writes, expected, yieldedTo) => {
    const [a, b] = nodes("ab", { salvages: true });
    b.copy(a.lead(2, 9), 4).lead(3, writes);
    expect(meet(a, b)).toBe(expected);
    expect([a.yieldedTo, b.yieldedTo]).toEqual([undefined, yieldedTo]);
  });
});

it.each(["failover", "forced", "restore"] as const)(
  "HI-11 %s invalidates lost receipts",
  (cause) => {
    const [old, next] = nodes("ab");
    next.copy(old.lead(1, 9, "start"), 4).lead(2, 3, cause);
    const check = (index, term) => () =>
      checkTimeline(next.history.bookmarkTimelines(), { index, term }, next.commit);
    for (const lost of [check(5, 1), check(9, 1)]) expect(lost).toThrow("another history");
    for (const valid of [check(4, 1), check(5, 2), check(5, 0)]) expect(valid).not.toThrow();
  },
);

it("HI-11 a bookmark is valid exactly where its entry is", () => {
  const [a, image, foreign, upgraded, behind] = nodes("abcde");
  image.copy(a.lead(1, 9, "start"), 4).lead(1, 20, "start");
  foreign.lead(1, 20, "start");
  Object.assign(upgraded, { term: 1 }).append(20).lead(1, 1, "start");
  behind.copy(a);
  a.lead(2, 1);
  const accepts = (index, term) =>
    [a, image, foreign, upgraded, behind].flatMap((node) => {
      const timeline = timelineOf(a.history.bookmarkTimelines(), { index, term });
      try {
        checkTimeline(node.history.bookmarkTimelines(), { index, term, timeline }, node.commit);
        return [node.name];
      } catch (error) {
        expect(error.code).toBe("INVALID");
        return [];
      }
    });
  expect(accepts(4, 1)).toEqual(["a", "b", "e"]);
  expect(accepts(5, 1)).toEqual(["a", "e"]);
  expect(accepts(5, 0)).toEqual(["a", "e"]);
  expect(accepts(12, 2)).toEqual(["a", "e"]);
});
