import { useState } from "preact/hooks";
import { bytesText } from "../../pkg/base/bytes-text.ts";
import type { Member, MemberFiles, RemoteRegion } from "../api/types.ts";
import { hasRole, useSession } from "../app/session.ts";
import { Badge, Card, Facts, type Tone } from "../ui/card.tsx";
import { useConfirm } from "../ui/confirm.tsx";
import { count, duration, number } from "../ui/format.ts";
import { ApplicationBadge } from "./application-badge.tsx";
import type { ClusterProps } from "./figures.tsx";
import { isHealthKnown } from "./knowledge.ts";
import { type Transfer, TransferOutcome, transferring } from "./transfer.tsx";

const MODES = {
  standalone: "Standalone",
  ha_standby: "Primary and standby",
  raft: "Raft",
  multi_region: "Multi-region",
} as const;

const REGION_STATES: Readonly<Record<string, readonly [Tone, string]>> = {
  streaming: ["good", "streaming"],
  waiting: ["warn", "waits for a third region"],
  asking: ["bad", "not responding"],
  refused: ["bad", "refuses the stream"],
  needs_copy: ["bad", "needs a merge"],
  given_up: ["plain", "given up"],
};

/** The leader names a follower's state after its phase of replication, even if it is down. */
function memberState({ state, healthy }: Member): string {
  if (state !== "probe" && state !== "replicate") return state;
  return healthy ? "replicating" : "not responding";
}

function lagText(entries: number | null, ms: number | null): string {
  if (entries === null) return "lag unknown";
  if (entries === 0) return "no lag";
  return `${count(entries, "entry", "entries")}${ms ? `, ${duration(ms)}` : ""} behind`;
}

function linkText({ id, healthy, lag, lag_ms }: Member, { diagnostics }: ClusterProps): string {
  return healthy || lag || diagnostics?.[id]?.health ? lagText(lag, lag_ms) : "no contact";
}

function fileFacts({ state, count: files, bytes, pending, lagMs, setAside }: MemberFiles) {
  const lag = () => {
    if (pending === null || lagMs === null) return "unknown";
    if (state === "waiting") return "not compared yet";
    return pending === 0 ? "none" : `${count(pending, "file")}, ${duration(lagMs)}`;
  };
  return [
    ["Files", `${number(files)}, ${bytesText(bytes)}`],
    ["File lag", lag()],
    ...(setAside.length === 0 ? [] : [["Set aside", count(setAside.length, "set")] as const]),
  ] as const;
}

/** The leader, with a link to each member and region that it replicates to. */
export function Topology(props: ClusterProps) {
  const { own, status } = props.node;
  const { api } = useSession();
  const [dialog, confirm] = useConfirm();
  const [transfer, setTransfer] = useState<Transfer>();
  const onLead = (member: Member) => confirm(transferring(api, status, member, setTransfer));
  const leader = status.members.find(({ id }) => id === status.leader?.id);
  const others = status.members
    .filter((member) => member !== leader)
    .sort((a, b) => a.id.localeCompare(b.id));
  const note = [
    MODES[own.mode],
    `cluster ${status.cluster_id}`,
    own.region && `region ${own.region}`,
    own.primary_region && `primary region ${own.primary_region}`,
    status.application && `the application ${status.application.summary}`,
  ];
  return (
    <Card title="Members" note={note.filter(Boolean).join(" · ")}>
      <div class="topology">
        {leader ? (
          <MemberBox {...props} member={leader} onLead={onLead} />
        ) : (
          <div class="member vacant">No known leader</div>
        )}
        <ul>
          {others.map((member) => (
            <li key={member.id} class={leader && member.healthy ? undefined : "broken"}>
              <span class="link">{leader ? linkText(member, props) : "no leader"}</span>
              <MemberBox {...props} member={member} onLead={onLead} />
            </li>
          ))}
          {status.regions?.map((region) => (
            <RegionBox key={region.region} {...region} />
          ))}
        </ul>
      </div>
      {transfer && <TransferOutcome key={transfer.term} {...transfer} status={status} />}
      {dialog}
    </Card>
  );
}

interface MemberProps extends ClusterProps {
  readonly member: Member;
  onLead(member: Member): void;
}

function MemberBox({ member, node: { own, status, urls }, diagnostics, onLead }: MemberProps) {
  const { identity } = useSession();
  const { id, role, healthy, match_index: stored, application, files } = member;
  const health = diagnostics?.[id]?.health;
  const reason = health?.reason || application?.cause || application?.problem;
  const isLeader = id === status.leader?.id;
  const term = isLeader ? status.term : health?.term;
  const isKnown = isHealthKnown(status, member);
  const tone = healthy ? "good" : isKnown ? "bad" : "plain";
  const canLead = !isLeader && healthy && status.leader !== null && role !== "learner";
  return (
    <article class={isLeader ? "member leader" : "member"} aria-label={`Member ${id}`}>
      <header>
        <span class={`dot ${tone}`} />
        <h3 title={id}>{id}</h3>
        <Badge tone={isLeader ? "accent" : tone === "bad" ? "bad" : "plain"}>
          {healthy || isLeader ? role.replace("_", " ") : isKnown ? "unhealthy" : "unknown"}
        </Badge>
      </header>
      <Facts
        facts={[
          ["State", health?.state ?? (isKnown ? memberState(member) : "unknown")],
          ...(member.region ? [["Region", member.region] as const] : []),
          ["Term", term === undefined ? "–" : number(term)],
          ["Log index", stored === null ? "–" : number(stored)],
          ...(application
            ? [["Application", <ApplicationBadge key={id} {...application} />] as const]
            : []),
          ...(files ? fileFacts(files) : []),
        ]}
      />
      {reason && <p class="reason">{reason}</p>}
      <footer>
        {id === own.node_id ? (
          <span class="muted">This node</span>
        ) : (
          (healthy || health || !isKnown) &&
          urls.has(id) && <a href={`${urls.get(id)}/#cluster`}>Open console</a>
        )}
        {canLead && hasRole(identity, "admin") && (
          <button type="button" class="small" onClick={() => onLead(member)}>
            Make leader
          </button>
        )}
      </footer>
    </article>
  );
}

function RegionBox({ region, state, reason, address, lag_entries, lag_ms }: RemoteRegion) {
  const [tone, text] = REGION_STATES[state] ?? ["plain", state];
  return (
    <li class={tone === "good" ? undefined : "broken"}>
      <span class="link">{lagText(state === "unknown" ? null : lag_entries, lag_ms)}</span>
      <article class="member region" aria-label={`Region ${region}`}>
        <header>
          <span class={`dot ${tone}`} />
          <h3 title={region}>{region}</h3>
          <Badge>region</Badge>
        </header>
        <Facts
          facts={[
            ["Stream", text],
            ["Address", address ?? "–"],
          ]}
        />
        {reason && <p class="reason">{reason}</p>}
      </article>
    </li>
  );
}
