/** WR-4: the next format level must not stop an application that works at this one. */

import { ReplicationError } from "../errors.js";
import { askAll, type Member, mayHaveSupervisors } from "./cluster-application.js";

/** A peer format. The response is a list of sentences. */
const TOPIC = "upgrade obstacles";
const TIMEOUT_MS = 3_000;

type Source = () => string | undefined;

const sources = new WeakMap<object, readonly Source[]>();

/** @param source - says what the next level would refuse on this member, with the remedy */
export function reportUpgradeObstacle(replicator: Member, source: Source): void {
  const all = [...(sources.get(replicator) ?? []), source];
  sources.set(replicator, all);
  replicator.memberCalls.serve(TOPIC, () => all.flatMap((one) => one() ?? []));
}

/**
 * The raise itself refuses a member that does not respond.
 * @throws ReplicationError `CONFLICT` with the obstacles of every member
 */
export async function checkUpgradeObstacles(replicator: object): Promise<void> {
  if (!mayHaveSupervisors(replicator)) return;
  const responses = await askAll<string[]>(replicator, TOPIC, TIMEOUT_MS);
  const found = responses.flatMap((one) =>
    "value" in one ? one.value.map((text) => `on ${one.node}, ${text}`) : [],
  );
  if (found.length === 0) return;
  throw new ReplicationError(
    "CONFLICT",
    `the format level stays, because the next one would refuse what the application does: ${found.join("; ")}`,
    { hint: "correct that, restart one member at a time, and repeat the command" },
  );
}
