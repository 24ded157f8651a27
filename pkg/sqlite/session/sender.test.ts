import { expect, it } from "vitest";
import { ReplicationError } from "../../replication/errors.ts";
import type { Replicator } from "../../replication/index.ts";
import { commandChecksum, encodeCommand, HEADER_BYTES } from "../format/command.ts";
import { DISPLACED } from "../format/execution.ts";
import { Sender } from "./sender.ts";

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

it("accepts the retry of a large write that was logged without attachments, but not another", async () => {
  const header = Buffer.alloc(HEADER_BYTES);
  const body = (fill: number) => ["sql", [["SELECT ?", [Buffer.alloc(2_000, fill)]]]] as const;
  const checksum = commandChecksum(encodeCommand(header, body(1)));
  const apply = async () => ({ replayed: true, result: `[${checksum},7]` });
  const sender = new Sender({ apply } as unknown as Replicator, header);
  expect(await sender.send(sender.encode(body(1)))).toMatchObject({ result: 7 });
  await expect(sender.send(sender.encode(body(2)))).rejects.toThrow("used for another request");
});
