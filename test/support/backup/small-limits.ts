import { afterAll, beforeAll } from "vitest";
import { BACKUP_LIMITS } from "../../../pkg/backup/limits.ts";

/** Makes the tests of a suite merge segments and summarize listings within seconds. */
export function useSmallBackupLimits(): void {
  const defaults = { ...BACKUP_LIMITS };
  const small = {
    auditUploads: 12,
    unmergedSegments: 2,
    mergedEntries: 400,
    listedObjectsMax: 0,
    manifestUploads: 8,
  };
  beforeAll(() => void Object.assign(BACKUP_LIMITS, small));
  afterAll(() => void Object.assign(BACKUP_LIMITS, defaults));
}
