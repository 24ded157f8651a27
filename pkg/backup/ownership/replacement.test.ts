import { expect, it } from "vitest";
import { StagedBackup } from "../../../test/support/backup/staged-backup.ts";
import { closeRequest, isRequested, requestReplacement } from "./replacement.ts";

const ID = "000000000000000a";

async function requestAndAccept(backup: StagedBackup, appendOnly: boolean): Promise<void> {
  const { repository, time } = backup;
  const request = requestReplacement(repository, ID, time);
  await time.advance(1);
  expect(await isRequested(repository, ID)).toBe(true);
  await closeRequest(repository, ID, appendOnly);
  await backup.finish(request);
}

it("rejects a malformed id", async () => {
  const backup = new StagedBackup();
  await expect(
    backup.finish(requestReplacement(backup.repository, "n1", backup.time)),
  ).rejects.toThrow("16 hexadecimal digits");
});

it("withdraws a request that no node accepts", async () => {
  const backup = new StagedBackup();
  await expect(
    backup.finish(requestReplacement(backup.repository, ID, backup.time)),
  ).rejects.toThrow("no running node");
  expect(backup.names(/./)).toEqual([]);
});

it("deletes an accepted request once", async () => {
  const backup = new StagedBackup();
  await requestAndAccept(backup, false);
  expect(backup.requests.filter((one) => one.startsWith("DELETE"))).toEqual([
    `DELETE replace-${ID}`,
  ]);
});

it("repeats a request that an append-only node has closed, without overwriting or deleting", async () => {
  const backup = new StagedBackup();
  backup.bucket.refusesOverwrites = true;
  await requestAndAccept(backup, true);
  await requestAndAccept(backup, false);
  expect(backup.requests.join()).not.toContain("DELETE");
});
