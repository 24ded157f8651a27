import { useRef } from "preact/hooks";
import { type Api, ApiError, problemOf } from "../api/client.ts";
import type { ClusterStatus, Member } from "../api/types.ts";
import type { Confirmation } from "../ui/confirm.tsx";
import { Notice } from "../ui/states.tsx";

/** A transfer that the leader of `term` has accepted. */
export interface Transfer {
  readonly target: string;
  readonly term: number;
}

/** Why the application of `run` may not serve on a member that becomes leader. */
function obstacleOf({ application }: Member): string | null | undefined {
  if (application?.state === "no_command") return "it has no command";
  return application?.problem ?? application?.cause;
}

export function transferring(
  api: Api,
  status: ClusterStatus,
  member: Member,
  onAccepted: (transfer: Transfer) => void,
): Confirmation {
  const target = member.id;
  const obstacle = obstacleOf(member);
  return {
    title: `Transfer leadership to ${target}?`,
    body: (
      <>
        {obstacle && (
          <Notice tone="warn">
            {`The application is not ready on ${target}: ${obstacle}. The transfer may stop its service.`}
          </Notice>
        )}
        <p>
          {status.leader?.id} stops accepting writes until {target} has caught up and taken over. No
          acknowledged write is lost. Open transactions lose their locks.
          {status.application?.instances === "one" && ` The application restarts on ${target}.`}
        </p>
      </>
    ),
    verb: "Transfer leadership",
    isDestructive: Boolean(obstacle),
    action: async () => {
      await api.post("admin/cluster/transfer-leadership", { target }).catch((error: unknown) => {
        // The title of the error's code may describe the node that responds, and not the target.
        const problem = problemOf(error);
        if (problem.outcome !== "not_applied") throw error;
        throw new ApiError({ ...problem, title: "The leadership was not transferred" });
      });
      onAccepted({ target, term: status.term });
    },
  };
}

/** Follows the status, because the application starts, or the leadership returns, after the response. */
export function TransferOutcome({
  target,
  term,
  status,
}: Transfer & { readonly status: ClusterStatus }) {
  const { leader, application } = status;
  const isFinished = useRef(false);
  isFinished.current ||= leader !== null && status.term > term;
  if (!isFinished.current) return <Notice tone="info">Waiting for {target} to take over.</Notice>;
  if (leader === null) return null;
  const isLeader = leader.id === target;
  const leads = isLeader
    ? `${target} is leader.`
    : `${target} did not keep the leadership: ${leader.id} is leader.`;
  return (
    <Notice tone={isLeader && (application?.serving ?? !application) ? "good" : "warn"}>
      {application ? `${leads} The application ${application.summary}.` : leads}
    </Notice>
  );
}
