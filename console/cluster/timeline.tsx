import { useState } from "preact/hooks";
import type { ClusterDiagnostics } from "../api/types.ts";
import type { Resource } from "../api/use-resource.ts";
import { Card, type Tone } from "../ui/card.tsx";
import { count, time } from "../ui/format.ts";
import { Empty, Loaded } from "../ui/states.tsx";
import { isElection, type MemberEvent, mergeEvents } from "./events.ts";

const PAGE_EVENTS = 12;

/** Other events are shown by their name. */
const WORDING: Readonly<Record<string, readonly [Tone, string]>> = {
  leader_ready: ["good", "accepts writes"],
  primary_ready: ["good", "accepts writes"],
  leader_changed: ["plain", "saw a new leader"],
  founded: ["plain", "bootstrapped"],
  moved_leadership: ["warn", "moved the leadership:"],
  stopping: ["warn", "stopped"],
  node_failed: ["bad", "failed"],
  lease_lost: ["bad", "lost its lease"],
  fenced: ["bad", "was fenced"],
  salvaged: ["warn", "salvaged writes"],
  writes_refused: ["bad", "refuses writes"],
  writes_resumed: ["good", "accepts writes again"],
};

export function Timeline({ diagnostics }: { readonly diagnostics: Resource<ClusterDiagnostics> }) {
  const [shown, setShown] = useState(PAGE_EVENTS);
  const render = (data: ClusterDiagnostics) => {
    const events = mergeEvents(data);
    if (events.length === 0) {
      return (
        <Empty icon="clock" title="No failovers">
          <p>In a cluster or pair, leader changes appear here with their causes.</p>
        </Empty>
      );
    }
    return (
      <>
        <ol class="timeline">
          {events.slice(0, shown).map((event, at) => (
            <Entry key={at} {...event} />
          ))}
        </ol>
        {events.length > shown && (
          <footer>
            <button type="button" class="quiet" onClick={() => setShown(shown * 4)}>
              Show older events
            </button>
            <span class="muted">{count(events.length - shown, "event")} not shown</span>
          </footer>
        )}
      </>
    );
  };
  return (
    <Card title="Timeline" note="Failovers and role changes">
      <Loaded resource={diagnostics}>{render}</Loaded>
    </Card>
  );
}

function Entry(entry: MemberEvent) {
  const { at, node, event, epoch, cause } = entry;
  const [tone, text] = WORDING[event] ?? [
    isElection(entry) ? "accent" : "plain",
    event.replaceAll("_", " "),
  ];
  return (
    <li class={isElection(entry) ? "major" : undefined}>
      <time class="muted">{time(at)}</time>
      <span class={`dot ${tone}`} />
      <p>
        <b>
          {node} {text}
        </b>{" "}
        <span class="muted">{cause === "this node started" ? "" : cause}</span>
      </p>
      <span class="muted term">term {epoch}</span>
    </li>
  );
}
