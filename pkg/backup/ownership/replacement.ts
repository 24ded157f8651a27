import { delay, type Timers } from "../../runtime/index.ts";
import { BackupError, unlessUnreadable } from "../errors.ts";
import { parseReplacementName, replacementName } from "../names.ts";
import type { Repository } from "../repository.ts";
import { versionPrefix } from "../stores/write-once-store.ts";

const POLL_MS = 250;
/** A refused node lists the backup after a pause that grows with the duration of a listing. */
const POLLS_MAX = 80;
const HINT =
  "copy the command from nornicctl status on the running leader, or from the error of a refused start, and run that one with the node's settings";

/**
 * Leaves a request for the node that has the timeline `id` in its log. A stopped node accepts it at
 * its next start.
 * @throws BackupError `BACKUP_TARGET` if the id is malformed
 */
export async function openRequest(repository: Repository, id: string): Promise<void> {
  const name = replacementName(id);
  if (parseReplacementName(name) === undefined)
    throw new BackupError("BACKUP_TARGET", `${id} is not an id of 16 hexadecimal digits`, HINT);
  const isRepeated = (await repository.store.list({ prefix: name })).length > 0;
  await (isRepeated ? repository.writeOnce() : repository).writePlain(name, {});
}

/**
 * Asks the refused node that has the timeline `id` in its log to replace the current history. The
 * request is an object, so it also reaches an embedded node without listeners.
 * @throws BackupError `BACKUP_TARGET` if no node accepts the request, which is then withdrawn
 */
export async function requestReplacement(
  repository: Repository,
  id: string,
  timers: Timers,
): Promise<void> {
  await openRequest(repository, id);
  let isOpen = true;
  try {
    for (let polls = 0; polls < POLLS_MAX; polls += 1) {
      await delay(timers, POLL_MS);
      isOpen = await isRequested(repository, id);
      if (!isOpen) return;
    }
  } finally {
    if (isOpen) await closeRequest(repository, id, false);
  }
  const message = `no running node with the id ${id} is waiting for this backup; nothing was changed`;
  throw new BackupError("BACKUP_TARGET", message, HINT);
}

export async function isRequested(repository: Repository, id: string): Promise<boolean> {
  const request = await unlessUnreadable(repository.writeOnce().readPlain(replacementName(id)));
  return request !== undefined && request.isClosed !== true;
}

/** Deletes a request, or marks it as closed where deleting is not allowed. */
export async function closeRequest(
  repository: Repository,
  id: string,
  appendOnly: boolean,
): Promise<void> {
  const name = replacementName(id);
  const mark = (): Promise<void> => repository.writeOnce().writePlain(name, { isClosed: true });
  if (appendOnly || (await repository.store.list({ prefix: versionPrefix(name) })).length > 0)
    return mark();
  return repository.store.delete(name).catch(mark);
}
