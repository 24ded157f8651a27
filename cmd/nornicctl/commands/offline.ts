/** The subcommands that access local files, bundled as one chunk that is loaded on demand. */

export { doctor } from "../doctor/doctor.js";
export { directoriesOf, settingsFrom } from "../settings.js";
export { configCheck, configShow } from "./config.js";
export { damageList, damageRepair } from "./damage.js";
export { rebuild } from "./rebuild/rebuild.js";
export { recover } from "./recover.js";
export { regionRevert } from "./region-revert.js";
export { rejoinNode } from "./rejoin/rejoin.js";
export { repairIdentity } from "./repair-identity.js";
export { report } from "./report.js";
export { setAsideDiscard, setAsideExtract, setAsideList } from "./set-aside.js";
export { skipFailedEntry } from "./skip-entry.js";
export { snapshotInfo } from "./snapshot/info.js";
export { snapshotRestore } from "./snapshot/restore.js";
export { snapshotSave, snapshotSaveOffline } from "./snapshot/save.js";
export { walCut, walInfo, walVerify } from "./wal.js";
