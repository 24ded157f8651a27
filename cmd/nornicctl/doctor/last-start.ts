import { statSync } from "node:fs";
import { resolve } from "node:path";
import { sh } from "../../../pkg/base/shell.ts";
import type { Config } from "../../../pkg/config/index.ts";
import { directoriesIn } from "../../../pkg/data-dir/layout.ts";
import { readStartFailure, type StartFailure } from "../../../pkg/data-dir/start-failure.ts";
import { timeText } from "../output.ts";
import { show } from "../response-fields.ts";
import { nearestExistingDirectory } from "./data.ts";
import type { Finding } from "./finding.ts";

/** Reports the error that the last start of a stopped node has recorded. */
export function checkLastStart(config: Config): Finding[] {
  const failure = readStartFailure(directoriesIn(config));
  if (failure === undefined) return [];
  const { path, uid, atMs, field, message, hint = "correct the cause" } = failure;
  const cause = `${field === undefined ? "" : `${field}: `}${message.replaceAll("\n", "; ")}`;
  const detail = show(`failed at ${timeText(atMs)}, as user ${uid}: ${cause}`);
  const next = `${show(hint)}; then start the node, or remove ${path}`;
  return [{ name: "last start", status: "fail", detail, next }];
}

/**
 * Checks that the node's user may write its directories, which the caller's own rights do not show.
 * A failed start names that user. Without one, the owner of a secret file suggests it.
 */
export function checkOwner(config: Config): Finding[] {
  if (process.getuid === undefined) return [];
  const failure = readStartFailure(directoriesIn(config));
  const user = failure ?? secretOwner(config);
  if (user === undefined || user.uid === 0) return [];
  const directories = config.witness ? [config.dataDir] : [config.dataDir, config.cluster.dataDir];
  const directory = directories.find((one) => !mayWrite(user, nearestExistingDirectory(one)));
  if (directory === undefined) return [];
  const absolute = resolve(directory);
  const role = failure === undefined ? "owns the secret files" : "runs the node";
  return [
    {
      name: "owner",
      status: failure === undefined ? "warn" : "fail",
      detail: `user ${user.uid}, who ${role}, cannot write ${directory}`,
      next: `if that is the node's user: ${sh`mkdir -p ${absolute} && chown -R ${user.uid} ${absolute}`}`,
    },
  ];
}

type User = Pick<StartFailure, "uid" | "gids">;

function secretOwner({ cluster, authTokensFile, tls, backup }: Config): User | undefined {
  const file = cluster.secretFile ?? authTokensFile ?? tls.keyFile ?? backup.encryptionKeyFile;
  const stats = file ? statSync(file, { throwIfNoEntry: false }) : undefined;
  return stats && { uid: stats.uid, gids: [stats.gid] };
}

function mayWrite(user: User, directory: string): boolean {
  const { uid, gid, mode } = statSync(directory);
  const bit = uid === user.uid ? 0o200 : user.gids.includes(gid) ? 0o020 : 0o002;
  return (mode & bit) !== 0;
}
