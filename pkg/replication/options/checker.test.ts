import { expect, it } from "vitest";
import type { Logger } from "../../runtime/index.js";
import { TRANSFER_OPTIONS } from "../client/cluster-replicator.js";
import { READ_OPTIONS, WRITE_OPTIONS } from "./call-options.js";

const CHECKERS = { read: READ_OPTIONS, write: WRITE_OPTIONS, transfer: TRANSFER_OPTIONS };

function checkTwice(call: string, given: unknown) {
  const warnings: string[] = [];
  const logger: Logger = {
    log: (_level, _event, text) => warnings.push(text),
    child: () => logger,
  };
  CHECKERS[call].check(given, logger);
  return { options: CHECKERS[call].check(given, logger), warnings };
}

it("returns proper options without copying them", () => {
  const given = { level: "ONE", after: { index: 1, term: 1 }, timeoutMs: 5, signal: undefined };
  expect(checkTwice("read", given).options).toBe(given);
});

it.each([
  ["write", null, {}],
  ["write", { requestId: 7, signal: null, colour: undefined }, { requestId: "7" }],
  ["write", 5000, { timeoutMs: 5000 }],
  ["read", 5000, { timeoutMs: 5000 }],
  ["write", { timeoutMs: "500", term: 2n }, { timeoutMs: 500, term: 2 }],
  ["write", { timeoutMs: Infinity }, { timeoutMs: 2 ** 31 - 1 }],
  ["read", { after: "" }, {}],
  ["read", { after: false }, {}],
  ["read", "leader", { level: "LEADER" }],
  ["transfer", "n2", { target: "n2" }],
  ["read", { after: "nb1:10:2" }, { after: { index: 36, term: 2 } }],
  ["read", { after: { index: "3", term: 2n } }, { after: { index: 3, term: 2 } }],
  ["read", { after: [] }, { after: { index: 0, term: 0 } }],
])("a %s converts %o silently", (call, given, options) => {
  expect(checkTwice(call, given)).toEqual({ options, warnings: [] });
});

it.each([
  ["write", { "Idempotency-Key": "a" }, { requestId: "a" }, "read as requestId"],
  ["read", { consistency: "QUORUM" }, { level: "QUORUM" }, "read as level"],
  ["write", { timout: 5 }, {}, "did you mean timeoutMs?"],
  ["write", { timeoutMs: "soon" }, {}, "number of milliseconds"],
  ["write", { team: "a" }, {}, "use requestId, timeoutMs, signal, durability, term"],
  ["write", { requestId: "a", reqId: "b" }, { requestId: "a" }, "reqId is ignored"],
  ["write", { requestedById: 1 }, {}, "requestedById is ignored"],
  ["write", -1, {}, "must be an object"],
])("a %s warns once about %o", (call, given, options, text) => {
  expect(checkTwice(call, given)).toEqual({ options, warnings: [expect.stringContaining(text)] });
});

it.each([
  ["write", "requstId", "a"],
  ["write", "reqId", "a"],
  ["write", "requestId", {}],
  ["write", "durabilty", "quorum"],
  ["write", "durability", "all"],
  ["write", "term", "first"],
  ["write", "trem", 1],
  ["read", "level", "STRONG"],
  ["read", "after", -1],
  ["read", "after", Promise.resolve()],
])("a %s rejects %s: %o", (call, field, value) => {
  expect(() => checkTwice(call, { [field]: value })).toThrow(
    expect.objectContaining({ code: "INVALID", details: { field } }),
  );
});
