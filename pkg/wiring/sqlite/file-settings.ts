import { fileURLToPath } from "node:url";
import type { Config, LoadedConfig } from "../../config/index.ts";
import { readOnlyMounts } from "../../files/disk/mounts.ts";
import { type FileSettings, isInside } from "../../files/path-rules.ts";
import { defaultLocalPaths } from "../../files/unlisted/policy.ts";
import { ReplicationError } from "../../replication/errors.ts";
import { canonicalPath } from "../../runtime/node/canonical-path.ts";
import { fromStartDirectory, START_DIRECTORY } from "./start-directory.ts";

/** @param config - with absolute directories */
export function fileSettings(
  { values }: LoadedConfig,
  config: Config,
  database: string | undefined,
): FileSettings {
  // Every other setting whose name ends so holds a secret, a key or a certificate of the node.
  const secrets = Object.entries(values).flatMap(([name, value]) =>
    name.endsWith("_file") && name !== "sqlite_file" && typeof value === "string" ? value : [],
  );
  const backup = values["backup.url"];
  const backups = backup?.startsWith("file:") ? [fileURLToPath(backup)] : [];
  return {
    directory: START_DIRECTORY,
    listed: values.files ?? [],
    local: values.local_files ?? [],
    mounted: mountedBelow(values.files ?? []),
    ...defaultLocalPaths(),
    database,
    restoresIfEmpty: values["backup.restore_if_empty"] === true,
    hasPlainBackup:
      Boolean(backup) && !values["backup.encryption_key"] && !values["backup.encryption_key_file"],
    dataDir: config.dataDir,
    replicationDir: config.cluster.dataDir,
    ownPaths: [...secrets, ...backups, ...(config.configFile ? [config.configFile] : [])].map(
      (one) => fromStartDirectory(one),
    ),
  };
}

/** Such a mount is configuration, and often a secret. No member could write the log's version there. */
function mountedBelow(listed: readonly string[]): string[] {
  const roots = listed.map((one) => canonicalPath(fromStartDirectory(one)));
  const isBelow = (point: string): boolean =>
    roots.some((root) => root !== point && isInside(point, root));
  return roots.length > 0 ? readOnlyMounts().filter(isBelow) : [];
}

/** @param deployment - one that runs the application on every member */
export function severalWriters(deployment: string): ReplicationError {
  return new ReplicationError(
    "INVALID",
    `NORNICDB_FILES cannot be used with ${deployment}, because several members would write the same files`,
    {
      field: "NORNICDB_FILES",
      hint: "start one instance with nornic-replication run, and scripts with run --once; or keep the files in shared storage",
    },
  );
}
