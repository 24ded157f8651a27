/** The subcommands that access local files, bundled as one chunk that is loaded on demand. */
export { configCheck, configShow } from "./config-verbs.js";
export { damageList, damageRepair } from "./damage-verbs.js";
export { doctor } from "./doctor.js";
export { recover } from "./recover.js";
export { regionRevert } from "./region-revert.js";
export { report } from "./report.js";
export { directoriesOf, settingsFrom } from "./settings.js";
export { snapshotInfo } from "./snapshot-file.js";
export { snapshotRestore } from "./snapshot-restore.js";
export { snapshotSave, snapshotSaveOffline } from "./snapshot-save.js";
export { walCut, walInfo, walVerify } from "./wal-verbs.js";
