import { expect, it } from "vitest";
import { ReplicationError } from "../../replication/errors.js";
import type { Replicator } from "../../replication/index.js";
import { DISPLACED } from "../format/execution.js";
import { Sender } from "./sender.js";

// Only a leader that runs 0.5.0 displaces a write, and only in a race with an election.
it.each([
  [["a"], undefined, ["a"]],
  [["a", "b"], undefined, ["b"]],
  [["a", "b"], { waitMs: 1 }, ["b", "a"]],
])("retries a displaced write only in call order: %j, claim %j", async (calls, claim, expected) => {
  const attempts: string[] = [];
  const apply = async ({ data }: { data: Buffer }) => {
    if (attempts.push(String(data)) > 1) return { result: "[0,null]" };
    throw new ReplicationError(DISPLACED.code, DISPLACED.message);
  };
  const sender = new Sender({ apply } as unknown as Replicator, Buffer.alloc(0));
  const outcomes = await Promise.allSettled(
    calls.map((one) => sender.send(Buffer.from(one), {}, claim)),
  );
  expect(attempts.slice(1)).toEqual(expected);
  expect(outcomes[0]?.status).toBe(expected.includes("a") ? "fulfilled" : "rejected");
});
