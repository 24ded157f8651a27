/** The subcommands that access local files, bundled as one chunk that is loaded on demand. */

export { doctor } from "../doctor/doctor.ts";
export { directoriesOf, settingsFrom } from "../settings.ts";
export { configCheck, configShow } from "./config.ts";
export { damageList, damageRepair } from "./damage.ts";
export { rebuild } from "./rebuild/rebuild.ts";
export { recover } from "./recover.ts";
export { regionRevert } from "./region-revert.ts";
export { rejoinNode } from "./rejoin/rejoin.ts";
export { repairIdentity } from "./repair-identity.ts";
export { report } from "./report.ts";
export { setAsideDiscard, setAsideExtract, setAsideList } from "./set-aside.ts";
export { skipFailedEntry } from "./skip-entry.ts";
export { snapshotInfo } from "./snapshot/info.ts";
export { snapshotRestore } from "./snapshot/restore.ts";
export { snapshotSave, snapshotSaveOffline } from "./snapshot/save.ts";
export { walCut, walInfo, walVerify } from "./wal.ts";
