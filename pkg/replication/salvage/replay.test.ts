import { describe, expect, it } from "vitest";
import { Entries } from "../../../test/contract/entries.ts";
import { SimDisk, seededRandom, VirtualTime } from "../../../test/support/index.ts";
import { createUser } from "../../../test/support/user-operations.ts";
import { toLogIndex, toTerm } from "../../base/index.ts";
import { VERSION_GUARDS } from "../../storage/apply/version-guards.ts";
import {
  createMemoryStorage,
  encodeUserCommand,
  type Operation,
  type UserOperation,
} from "../../storage/index.ts";
import type { WriteResult } from "../mode/tickets.ts";
import type { Entry } from "../ports/index.ts";
import { Replay } from "./replay.ts";
import { ReplayJournal } from "./replay-journal.ts";

/**
 * A surviving history that shares the prefix `common` with a lost one and is ten entries ahead of
 * it.
 */
async function survivor(common: readonly Entry[]) {
  const storage = createMemoryStorage();
  const disk = new SimDisk({ time: new VirtualTime(), random: seededRandom(1) });
  let index = 0;
  const apply = async (kind: Entry["kind"], payload: Uint8Array) =>
    (await storage.applyBatch([{ index: toLogIndex(++index), term: toTerm(1), kind, payload }]))[0];
  for (const { kind, payload } of common) await apply(kind, payload);
  for (let count = 0; count < 10; count += 1) await apply("noop", new Uint8Array());
  /** @param messagesMax - the primary fails after that many messages */
  const replay = (entries: readonly Entry[], messagesMax = Number.POSITIVE_INFINITY) => {
    let messages = 0;
    const offer = async (payloads: readonly Uint8Array[]) => {
      if (++messages > messagesMax) throw new Error("the primary is gone");
      const answers = [];
      for (const payload of payloads) answers.push({ result: await apply("command", payload) });
      return answers as WriteResult[];
    };
    const journal = new ReplayJournal(disk, "/journal");
    return new Replay({ journal, guards: VERSION_GUARDS, offer }).run(entries);
  };
  const propertiesOf = async (id: string) =>
    (await storage.getNode(id, await storage.getWALPosition()))?.properties;
  return { replay, propertiesOf, apply };
}

/** Entry 1 creates `x`; entries 2 to 5 each set it under the version of the entry before. */
function chain() {
  const log = new Entries();
  const set = (n: number): Operation => ({
    op: "put_node",
    id: "x",
    properties: { n },
    if: { version: n },
  });
  const [first, ...lost] = [0, 1, 2, 3, 4].map((n) =>
    log.command([set(n)], { RequestID: `r${n}` }),
  );
  return { log, common: [first as Entry], lost };
}

describe("salvage replay", () => {
  it("HB-32 resumes in the middle of a chain", async () => {
    const { common, lost } = chain();
    const { replay, propertiesOf } = await survivor(common);
    await expect(replay(lost, 2)).rejects.toThrow("gone");
    expect(await propertiesOf("x")).toEqual({ n: 2 });
    expect(await replay(lost)).toMatchObject({ applied: 2, known: 2, refused: [] });
    expect(await propertiesOf("x")).toEqual({ n: 4 });
  });

  it("HB-32 does not continue a chain after a request that its client has retried", async () => {
    const { log, common, lost } = chain();
    const { replay, propertiesOf, apply } = await survivor(common);
    const rerun: Operation = { op: "put_node", id: "x", properties: { n: 50 } };
    await apply("command", log.command([rerun], { RequestID: "r1" }).payload);
    expect(await replay(lost)).toMatchObject({ applied: 0, known: 1, refused_count: 3 });
    expect(await propertiesOf("x")).toEqual({ n: 50 });
  });
});

describe("salvage replay of user commands", () => {
  const setPassword = (name: string, verifier: string): UserOperation => ({
    op: "alter",
    name,
    verifier,
  });

  /** Both histories have the users `app` and `other`. */
  async function fork(...operations: readonly UserOperation[]) {
    const log = new Entries();
    const users = encodeUserCommand([createUser("app"), createUser("other")]);
    const { replay, apply } = await survivor([log.level(8), log.plain(users)]);
    const lost = operations.map((one, at) =>
      log.plain(encodeUserCommand([one]), { RequestID: `lost${at}` }),
    );
    const write = (one: UserOperation) =>
      apply("command", log.plain(encodeUserCommand([one])).payload);
    const hasPassword = async (name: string, ifVerifier: string) =>
      (await write({ op: "alter", name, ifVerifier }))?.ok;
    return { replay, lost, write, hasPassword };
  }

  it.each<UserOperation>([
    setPassword("app", "lost"),
    { op: "grant", name: "app", roles: ["admin"] },
    { op: "rename", name: "app", to: "renamed", generation: "g" },
    { op: "drop", name: "app" },
    { ...createUser("app"), onConflict: "replace" },
  ])("HB-32 refuses $op of a user that has changed since the failover", async (operation) => {
    const { replay, lost, write, hasPassword } = await fork(
      setPassword("other", "lost"),
      operation,
    );
    await write(setPassword("app", "new"));
    expect(await replay(lost)).toMatchObject({
      applied: 1,
      refused: [{ index: 4, code: "VERSION_MISMATCH" }],
    });
    expect(await hasPassword("app", "new")).toBe(true);
    expect(await hasPassword("other", "lost")).toBe(true);
  });

  it("HB-32 applies a chain of changes of one user, also after an interruption", async () => {
    const { replay, lost, hasPassword } = await fork(
      setPassword("app", "first"),
      { op: "rename", name: "app", to: "renamed", generation: "g" },
      setPassword("renamed", "second"),
    );
    await expect(replay(lost, 2)).rejects.toThrow("gone");
    expect(await replay(lost)).toMatchObject({ applied: 1, known: 2, refused: [] });
    expect(await hasPassword("renamed", "second")).toBe(true);
  });
});
