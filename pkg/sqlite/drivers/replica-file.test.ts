import { expect, it } from "vitest";
import { ReaderPermit } from "../node/reader-permit.ts";
import { ReplicaFile } from "./replica-file.ts";

/** The file of a follower. `read` returns the number of barriers that it needed. */
function follower(isBlocking = true) {
  const clock = { monotonicMs: () => 1, wallMs: () => 0 };
  const file = new ReplicaFile({ path: "", clock });
  file.isBlocking = isBlocking;
  const permit = new ReaderPermit();
  const memory = { permit: permit.memory, lease: new BigInt64Array(6) };
  const pass = { memory, isInFile: false, rule: { level: "LEADER" } };
  const read = (ticket?: number, duringBarrier?: () => void): number => {
    let barriers = 0;
    for (const steps = file.enter(ticket); !steps.next(pass).done; barriers += 1) {
      permit.issue();
      duringBarrier?.();
    }
    file.leave();
    return barriers;
  };
  return { file, permit, read };
}

it.each([
  ["on a synchronous handle", true],
  ["on an asynchronous handle", false],
])("%s, a barrier serves only the reads that were called before it", (_, isBlocking) => {
  const { file, read } = follower(isBlocking);
  const { ticket } = file;
  expect([read(ticket), read(ticket), read()]).toEqual([1, 0, 1]);
  read(undefined, () => file.onWrite(false));
  expect(read(ticket)).toBe(1);
});

it("connections close if the node has revoked the permit of a blocked thread", () => {
  const { file, permit, read } = follower();
  read();
  file.connections.add(() => file.connections.clear());
  permit.release();
  expect([read(), file.connections.size]).toEqual([1, 0]);
});
