import { sh } from "../../base/shell.ts";
import { problem, problemIf } from "../catalogue.ts";
import type { BackupHealth, Divergence, Health, PeerHealth } from "../health-types.ts";
import { byCommand, type HealthProblem } from "../problem.ts";

/** A new leader's first upload normally finishes within this time. */
const FIRST_UPLOAD_MS = 10_000;

/** The problems that follow from the fields of a health report. */
export function reportProblems(report: Partial<Health>): HealthProblem[] {
  const { state, backup, divergence, history, setAside, clockSkewMs = 0 } = report;
  const isPaused = typeof report.failoverPausedUntilMs === "number";
  return [
    ...problemIf("starting", state === "starting" && "the log is being recovered"),
    ...problemIf("stopping", state === "stopping" && "the node is stopping"),
    ...problemIf("no_leader", report.leaderId === null && "no leader is known"),
    ...problemIf("catching_up", report.catchingUp),
    ...(divergence ? [divergenceProblem(divergence)] : []),
    ...(report.peers ?? []).flatMap((peer) => memberProblems(report, peer)),
    ...(backup ? backupProblems(backup) : []),
    ...problemIf("fault_tolerance_limited", report.faultTolerance?.remedy),
    ...problemIf("failover_paused", isPaused && "automatic failover is paused"),
    ...problemIf(
      "clock_skew",
      clockSkewMs > 0 && `another clock is ${clockSkewMs / 1_000} s ahead`,
    ),
    ...(history?.inactive ?? []).map((name) =>
      problem("protection_inactive", `until nornicctl upgrade finish: ${name}`),
    ),
    ...problemIf(
      "rejoin_pending",
      setAside?.rejoinRequested && "the next start sets this node's data aside",
    ),
  ];
}

function divergenceProblem({ nodes }: Divergence): HealthProblem {
  const keep = { name: "verify", args: ["--keep", "ID"] };
  const remedy = byCommand(keep, (line) => `name the one to keep: ${line}`);
  const cause = `the replicas have diverged (${nodes.join(", ")})`;
  return problem("replicas_diverged", cause, { remedy });
}

function memberProblems({ nodeId, leaderId }: Partial<Health>, peer: PeerHealth): HealthProblem[] {
  const { id: subject, state, refusal, unready } = peer;
  if (refusal !== undefined) {
    const cause = `${subject} responds, but the handshake fails: ${refusal}`;
    return [problem("member_refused", cause, { subject })];
  }
  // A follower knows only its own connections, which may be waiting to redial a working member.
  const isFollower = leaderId !== null && leaderId !== nodeId;
  if (isFollower || state === "forked" || state === "foreign") return [];
  if (unready !== undefined) {
    const cause = `${subject} is not ready: ${unready}`;
    // No failover chooses a learner.
    const severity = peer.role === "learner" ? "degraded" : undefined;
    return [problem("member_unready", cause, { subject, ...(severity && { severity }) })];
  }
  if (peer.healthy === false) {
    // Without a leader, this node may be the one that is cut off.
    const fact = leaderId === null ? "is out of this node's reach" : "is not replicating";
    const down = problem("member_down", `${subject} ${fact}`, { subject });
    const text = `start or reconnect it; if it is lost, run ${sh`nornicctl member remove ${subject}`}, because upgrades wait for it`;
    return [peer.role === "learner" ? { ...down, remedy: { text } } : down];
  }
  const isBehind = leaderId !== null && peer.role === "standby";
  return problemIf("standby_not_in_sync", isBehind && `${subject} is not in sync`, { subject });
}

function backupProblems(backup: BackupHealth): HealthProblem[] {
  const { url, state, error, ageMs, replaceWith, warnings = [], leftBehind = [] } = backup;
  const risks = warnings.map((text) =>
    problem(leftBehind.includes(text) ? "writes_left_behind" : "backup_at_risk", `backup: ${text}`),
  );
  if (state === "starting" && (ageMs ?? 0) > FIRST_UPLOAD_MS)
    return [problem("backup_pending", "backup: the first upload has not finished"), ...risks];
  if (state !== "failing") return risks;
  const failing = problem("backup_failing", `backup: ${error}`);
  if (replaceWith === undefined) {
    const restart = { text: "stop this node, or start it on a new data directory" };
    return [backup.ownership === "replaced" ? { ...failing, remedy: restart } : failing, ...risks];
  }
  const replace = { name: "backup replace", args: ["--from", url, "--with", replaceWith] };
  // The backup's error already lists the choices, so the message does not repeat this one.
  const remedy = byCommand(replace, (line) => `restore the backup, or supersede it: ${line}`);
  return [{ ...failing, remedy }, ...risks];
}
