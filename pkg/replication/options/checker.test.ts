import { expect, it } from "vitest";
import { type Logger, silentLogger } from "../../runtime/index.ts";
import { TRANSFER_OPTIONS } from "../client/cluster-replicator.ts";
import { READ_OPTIONS, WRITE_OPTIONS } from "./call-options.ts";
import { withRequestId } from "./request-id.ts";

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
])("a %s warns once about %o", (call, given, options, text) => {
  expect(checkTwice(call, given)).toEqual({ options, warnings: [expect.stringContaining(text)] });
});

it.each([
  [{ timout: 5 }, "timout is not an option of this call; did you mean timeoutMs?"],
  [{ timeoutMs: "soon" }, "timeoutMs must be a non-negative number of milliseconds"],
  [{ team: "a" }, "use requestId, timeoutMs, signal, durability, term"],
  [{ requestId: "a", requestID: "b" }, "requestID is not an option"],
  [-1, "options must be an object"],
])("a write with %o has no effect, and the error says why", (given, text) => {
  expect(() => checkTwice("write", given)).toThrow(text);
});

it("a command has one request id, and may have other fields", () => {
  const idOf = (fields: object, option?: string) =>
    withRequestId({ type: 128, data: new Uint8Array(), ...fields }, option, silentLogger).requestId;
  expect(idOf({ id: 1, requestedById: 2 }, "a")).toBe("a");
  expect(idOf({ request_id: "a" }, "a")).toBe("a");
  expect(() => idOf({ requestId: "a" }, "b")).toThrow("requestId differs");
  for (const name of ["requstId", "reqId"]) expect(() => idOf({ [name]: "a" })).toThrow(name);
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
