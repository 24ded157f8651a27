import { describe, expect, it } from "vitest";
import { unavailable } from "../../../test/support/backup/memory-bucket.ts";
import {
  backupOf,
  identityOf,
  ORIGINAL,
  StagedBackup,
} from "../../../test/support/backup/staged-backup.ts";
import { BACKUP_LIMITS } from "../limits.ts";
import { ClaimFile } from "./claim-file.ts";
import type { Phase } from "./core/state.ts";
import { Handover } from "./handover.ts";
import { HandoverRecords, restoreMsOf } from "./handover-records.ts";
import { requestHandover } from "./request-handover.ts";
import { writeWriter } from "./writer-record.ts";

const { ownerCheckMs, heartbeatMs, ignoredRequestMs } = BACKUP_LIMITS;
const FIRST = "000001-00000000";
const CLAIM = { timeline: FIRST, index: 10, granted: FIRST };
const OWNER: Phase = { name: "owner", timeline: FIRST };
const RESERVED: Phase = { name: "reserved", timeline: FIRST, base: CLAIM };
const ACTIVATING: Phase = { ...RESERVED, name: "activating" };

describe("the claim file", () => {
  it.each([FIRST, undefined])("keeps the grant %s, for its own backup only", async (granted) => {
    const backup = new StagedBackup();
    const { file } = backup.claimant;
    await backup.finish(file.write({ ...CLAIM, granted }));
    expect(file.read()).toMatchObject({ ...CLAIM, granted });
    expect(new ClaimFile(backup.disk, "/data", "memory://other").read()).toBeUndefined();
  });

  it("may be absent", async () => {
    const backup = new StagedBackup();
    await backup.finish(backup.claimant.file.remove());
    expect(backup.claimant.file.read()).toBeUndefined();
  });

  it.each([
    ["claiming", "own-disk"],
    ["replaced", undefined],
    ["replaced", "other-disk"],
  ])("BK-21 leaves a node %s after an activation by the disk %s", async (name, disk) => {
    const backup = await backupOf(identityOf(ORIGINAL), identityOf(ORIGINAL, {}, disk));
    await backup.finish(backup.claimant.file.write(CLAIM));
    const handover = new Handover(backup.deps(), backup.claimant);
    await handover.survey();
    expect(handover.state.phase.name).toBe(name);
  });
});

describe("handover records", () => {
  it("distinguish a probe from a heartbeat and from the owner's response", async () => {
    const backup = new StagedBackup();
    const records = new HandoverRecords(backup.deps(), () => false);
    const isProbed = async () => (await records.survey()).survey.isProbed;
    await records.signal("probe");
    expect(await isProbed()).toBe(true);
    await records.signal("heartbeat");
    expect(await isProbed()).toBe(false);
    await writeWriter(backup.repository, `${FIRST}/1`);
    expect(await isProbed()).toBe(false);
  });

  it("give the requester's restore time, if there is a request", async () => {
    const backup = new StagedBackup();
    const records = new HandoverRecords(backup.deps(), () => false);
    expect(await records.readRequest(FIRST)).toBeUndefined();
    await backup.record(FIRST, "requested");
    expect(await records.readRequest(FIRST)).toBe(60_000);
  });

  it("ignore a failed upload only if the record exists", async () => {
    const backup = new StagedBackup();
    const records = new HandoverRecords(backup.deps(), () => false);
    await records.write("first");
    backup.intercept = async (_, request) => {
      if (request.startsWith("PUT")) throw unavailable();
    };
    await records.write("first");
    await expect(records.write("second")).rejects.toThrow("does not respond");
  });

  it("allow a restore time only for the segments after the snapshot", async () => {
    const catalog = await (await backupOf(ORIGINAL)).repository.catalog();
    const current = catalog.histories[0]!;
    const covered = { ...current, snapshots: [{ ...current.snapshots[0]!, index: 10 }] };
    expect(restoreMsOf({ ...catalog, histories: [covered] })).toBeLessThan(restoreMsOf(catalog));
  });

  it("are listed with one manifest until the node owns the backup", async () => {
    const backup = await backupOf(identityOf(ORIGINAL));
    const handover = new Handover(backup.deps(), backup.claimant);
    for (const phase of [RESERVED, ACTIVATING, RESERVED]) {
      handover.state = { phase, claim: CLAIM };
      await handover.survey();
    }
    expect(backup.requests.filter((one) => one === "GET manifest")).toHaveLength(2);
  });
});

describe("a watching node", () => {
  function watch(phase: Phase) {
    const backup = new StagedBackup();
    const handover = new Handover(backup.deps(), backup.claimant);
    handover.state = { phase, claim: undefined };
    handover.watch(
      () => 3 * ownerCheckMs,
      () => backup.events.push("request"),
    );
    return { backup, handover };
  }

  it.each<[string, number, number, Phase]>([
    ["owns the backup", 0, 1, OWNER],
    ["has a reservation", 2, 0, RESERVED],
    ["is activating", 2, 4, ACTIVATING],
    ["reopens its backup", 2, 0, { name: "claiming", wasOwner: true }],
    ["claims for the first time", 0, 0, { name: "claiming" }],
  ])("that %s sends %i heartbeats and %i polls in 4 s", async (_, heartbeats, polls, phase) => {
    const { backup } = watch(phase);
    await backup.time.advance(2 * heartbeatMs);
    expect(backup.requests.filter((one) => one === "PUT writer")).toHaveLength(heartbeats);
    expect(backup.requests.filter((one) => one.endsWith("requested"))).toHaveLength(polls);
    expect(backup.events).toEqual([]);
  });

  it("begins its release before another input can arrive", () => {
    const { handover } = watch(OWNER);
    void handover.input({ kind: "requested", timeline: FIRST, untilMs: 1 });
    expect(handover.state.phase.name).toBe("releasing");
  });

  it("neither accepts a request nor polls again if it is closed during a poll", async () => {
    const { backup, handover } = watch(OWNER);
    await backup.record(FIRST, "requested");
    backup.intercept = async () => handover.close();
    await backup.time.advance(3 * ownerCheckMs);
    expect([backup.events, backup.time.pending()]).toEqual([[], 0]);
  });
});

describe("BK-23 a request for a handover", () => {
  it("is granted without a delay or a warning if the owner has stopped", async () => {
    const backup = await backupOf(identityOf(ORIGINAL));
    await backup.record(FIRST, "released");
    expect((await backup.finish(requestHandover(backup.deps())))?.claim).toEqual(CLAIM);
    expect([backup.events, backup.time.monotonicMs()]).toEqual([[], 0]);
  });

  it.each([
    ["backup_taken_over", 1_000],
    ["backup_owner_silent", 60_000],
  ])("logs %s if the release takes %i ms", async (event, releaseMs) => {
    const backup = await backupOf(identityOf(ORIGINAL));
    backup.time.after(releaseMs, () => backup.record(FIRST, "released"));
    await backup.finish(requestHandover(backup.deps()));
    expect(backup.events).toEqual(["backup_awaited", event]);
  });

  it.each([true, false])(
    "waits for a slow owner only if that has accepted it: %s",
    async (isAccepted) => {
      const backup = await backupOf(identityOf(ORIGINAL));
      const releaseMs = ignoredRequestMs + 2 * heartbeatMs;
      if (isAccepted) await backup.record(FIRST, "accepted");
      for (let ms = 0; ms < releaseMs; ms += heartbeatMs)
        backup.time.after(ms, () => writeWriter(backup.repository, `${FIRST}/${ms}`));
      backup.time.after(releaseMs, () => backup.record(FIRST, "released"));
      expect((await backup.finish(requestHandover(backup.deps()))) !== undefined).toBe(isAccepted);
    },
  );

  it("is repeated for a timeline that appears in the last listing", async () => {
    const backup = new StagedBackup();
    backup.intercept = async (phase, request) => {
      if (phase !== "response" || request !== "LIST") return;
      backup.intercept = undefined;
      await backup.record(await backup.add(identityOf(ORIGINAL)), "released");
    };
    expect((await backup.finish(requestHandover(backup.deps())))?.claim).toEqual(CLAIM);
  });
});
