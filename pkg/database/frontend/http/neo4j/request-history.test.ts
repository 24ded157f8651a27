import { expect, it } from "vitest";
import { RequestHistory } from "./request-history.ts";
import type { Body } from "./result-body.ts";

const request = (requestId: string | undefined, more = {}) => ({
  action: "run",
  statement: "CREATE ()",
  parameters: {},
  requestId,
  ...more,
});

it("HT-42 a retry waits for the first attempt, and shares its error", async () => {
  const history = new RequestHistory("begin");
  const attempt = Promise.withResolvers<Body>();
  const first = history.record(request("a"), attempt.promise);
  const retry = history.responseTo(request("a"));
  attempt.reject(new Error("the statement failed"));
  await expect(first).rejects.toThrow("the statement failed");
  await expect(retry).rejects.toThrow("the statement failed");
});

it.each([
  ["no key", request(undefined), request(undefined)],
  ["the key of the transaction", request("begin"), request("begin")],
  ["no statement", request("a", { statement: "" }), request("a", { statement: "" })],
  ["another key", request("a"), request("b")],
  ["other parameters", request("a"), request("a", { parameters: { n: 1 } })],
])("HT-42 a request with %s is not a retry", async (_, first, second) => {
  const history = new RequestHistory("begin");
  await history.record(first, Promise.resolve({}));
  expect(history.responseTo(second)).toBeUndefined();
});

it("HT-42 a retry whose response is not kept fails, and says what took effect", async () => {
  const history = new RequestHistory("begin");
  const commit = request("c", { action: "commit" });
  await history.record(request("a"), Promise.resolve({}));
  await history.record(commit, Promise.resolve({ data: "x".repeat(40_000) }));
  expect(() => history.responseTo(request("a"))).toThrow("ran its statement");
  expect(() => history.responseTo(commit)).toThrow(expect.objectContaining({ outcome: "applied" }));
});
