import { type Position, toLogIndex, toTerm } from "../../base/index.ts";
import type { Config } from "../../config/index.ts";
import { callAdminCommand } from "../../replication/admin/admin-rpc.ts";
import { ReplicationError } from "../../replication/errors.ts";
import { compareHistories, type History } from "../../replication/history/index.ts";
import type { StoppedMember } from "../../replication/raft/force-recovery.ts";
import { decodeEntries, entriesRequest } from "../../replication/raft/log-copy.ts";
import type { Seed } from "../../replication/raft/membership/survey.ts";
import { toPort } from "../modes/node-setup.ts";
import type { NodeSystem } from "../node-system.ts";
import { createCommandTransport } from "../skip/with-members.ts";
import { surveyMembers } from "../survey-members.ts";
import type { Copy } from "./copy.ts";
import { type PeerCopies, peerCopies } from "./peer-copies.ts";

const PAGE_TIMEOUT_MS = 60_000;

/** The peer's log, if the peer can send the entries that follow `own`. */
export function logContinuing(own: History, peer: PeerCopies): Copy | undefined {
  const log = peer.copies.find(({ kind }) => kind === "entries");
  if (log === undefined || log.after > own.last) return undefined;
  return compareHistories(own, log.history).common === own.last ? log : undefined;
}

/**
 * Appends to a stopped member's log what a running survivor has beyond it. After an interruption
 * the log is a prefix of the survivor's, with which the member can start.
 * @throws ReplicationError `CONFLICT` if the survivor does not send all of its entries
 */
export async function extendLog(
  { self, log, history }: StoppedMember,
  source: Seed,
  { system, config }: { readonly system: NodeSystem; readonly config: Config },
): Promise<void> {
  const name = source.id ?? source.address;
  const failure = (cause: string): ReplicationError =>
    new ReplicationError(
      "CONFLICT",
      `the node was not recovered: cannot copy from ${name}: ${cause}`,
      {
        hint: "run nornicctl doctor again",
      },
    );
  const [report] = await surveyMembers(system, config, self.id, [source]);
  const peer = report && peerCopies(report);
  const theirs = peer && logContinuing(history.current(), peer)?.history;
  if (theirs === undefined)
    throw failure(peer?.unknown[0]?.reason ?? "its log does not continue this node's");
  const term = toTerm(theirs.timelines.at(-1)?.term ?? 0);
  const last: Position = { index: toLogIndex(theirs.last), term };
  history.follow(theirs);
  await history.write();
  if (term > log.hardState.term) log.saveHardState({ ...log.hardState, term, votedFor: null });
  const identity = { nodeId: self.id, clusterId: config.cluster.clusterId };
  const transport = createCommandTransport(system, toPort(config), identity);
  try {
    const connection = transport.connect({ address: source.address });
    while (log.last.index < last.index) {
      const page = await callAdminCommand(name, entriesRequest(log.last, last), (message) =>
        connection.call(message, { timeoutMs: PAGE_TIMEOUT_MS }),
      );
      if (page instanceof ReplicationError) throw failure(page.message);
      log.append(decodeEntries(page, log.last));
      await log.sync();
    }
  } finally {
    await transport.close();
  }
}
