import type { ComponentChildren } from "preact";
import { useEffect, useErrorBoundary, useMemo, useRef, useState } from "preact/hooks";
import { ActivityView } from "../activity/activity-view.tsx";
import { problemOf } from "../api/client.ts";
import type { Identity } from "../api/types.ts";
import type { Resource } from "../api/use-resource.ts";
import { ClusterView } from "../cluster/cluster-view.tsx";
import { isHealthKnown } from "../cluster/knowledge.ts";
import { ConflictsView } from "../conflicts/conflicts-view.tsx";
import { QueryView } from "../query/query-view.tsx";
import { capitalize, time } from "../ui/format.ts";
import { Icon, IconButton } from "../ui/icon.tsx";
import { Failure, NeedsRole } from "../ui/states.tsx";
import { hasRole, useSession } from "./session.ts";
import { Brand } from "./sign-in.tsx";
import { toggleTheme } from "./theme.ts";
import { type NodeState, useNode } from "./use-node.ts";

const VIEWS = ["query", "cluster", "activity", "conflicts"] as const;
type View = (typeof VIEWS)[number];

function viewsOf({ admin_listener }: Identity, node: NodeState | undefined): readonly View[] {
  // With a primary region, all regions share one log.
  if (node?.own.primary_region !== undefined)
    return admin_listener ? ["cluster"] : VIEWS.filter((view) => view !== "conflicts");
  if (!admin_listener) return VIEWS;
  const hasConflicts = node?.own.mode === "ha_standby" || node?.own.mode === "multi_region";
  return hasConflicts ? ["cluster", "conflicts"] : ["cluster"];
}

function useView(views: readonly View[], fallback: View): View {
  const [hash, setHash] = useState(location.hash);
  useEffect(() => {
    const update = () => setHash(location.hash);
    addEventListener("hashchange", update);
    return () => removeEventListener("hashchange", update);
  }, []);
  return views.find((view) => hash.split("?")[0] === `#${view}`) ?? fallback;
}

export function Shell({ onSignOut }: { onSignOut(): void }) {
  const { api, identity } = useSession();
  const canRead = hasRole(identity, "read");
  const node = useNode(api);
  const views = viewsOf(identity, node.data);
  const view = useView(views, canRead && views.includes("query") ? "query" : "cluster");
  const nodeId = node.data?.own.node_id;
  useEffect(() => {
    document.title = [capitalize(view), nodeId, "Nornic"].filter(Boolean).join(" · ");
  }, [view, nodeId]);
  const needsRead = <NeedsRole needed="read" held={identity.role} />;
  // One element for the whole session: a statement keeps running, and its result stays, behind the
  // other views, and a poll does not render a large result again.
  const query = useMemo(() => (canRead ? <QueryView /> : needsRead), [canRead || identity.role]);
  const wasQueryShown = useRef(false);
  wasQueryShown.current ||= view === "query";
  return (
    <>
      <Header views={views} view={view} node={node} onSignOut={onSignOut} />
      {node.problem?.code === "UNREACHABLE" && <Outage last={node.data} view={view} />}
      <main hidden={view !== "query"}>
        <ErrorBoundary>{wasQueryShown.current && query}</ErrorBoundary>
      </main>
      {view !== "query" && (
        <main key={`${view} ${identity.role}`}>
          <ErrorBoundary>
            {view === "cluster" && <ClusterView node={node} />}
            {view === "activity" && (canRead ? <ActivityView /> : needsRead)}
            {view === "conflicts" && <ConflictsView node={node} />}
          </ErrorBoundary>
        </main>
      )}
    </>
  );
}

function ErrorBoundary({ children }: { readonly children: ComponentChildren }) {
  const [error, reset] = useErrorBoundary();
  return error ? <Failure problem={problemOf(error)} onRetry={reset} /> : children;
}

interface HeaderProps {
  readonly views: readonly View[];
  readonly view: View;
  readonly node: Resource<NodeState>;
  onSignOut(): void;
}

function Header({ views, view, node: { data, problem }, onSignOut }: HeaderProps) {
  const { name, role, authenticated } = useSession().identity;
  const tone = problem ? "bad" : data?.own.healthy ? "good" : "warn";
  return (
    <header class="top">
      <Brand />
      <nav aria-label="Views">
        {views.map((one) => (
          <a key={one} href={`#${one}`} aria-current={one === view ? "page" : undefined}>
            {capitalize(one)}
          </a>
        ))}
      </nav>
      <span class="grow" />
      {data && (
        <span class="who" title="The node that serves this page">
          <span class={`dot ${tone}`} />
          <b>{data.own.node_id}</b>
          <span class="muted">
            {problem?.code === "UNREACHABLE" ? "no response" : (problem?.title ?? data.own.role)}
          </span>
        </span>
      )}
      {authenticated && (
        <span class="who user" title="Your user name and role">
          <b>{name}</b>
          <span class="muted">{role}</span>
        </span>
      )}
      <IconButton icon="theme" label="Switch between light and dark" onClick={toggleTheme} />
      {authenticated && (
        <button type="button" class="quiet" onClick={onSignOut}>
          Sign out
        </button>
      )}
    </header>
  );
}

/** The page may connect only to its own node, so it links to the consoles of the others. */
function Outage({ last, view }: { readonly last: NodeState | undefined; readonly view: View }) {
  const others = [...(last?.urls ?? [])].filter(([id]) => id !== last?.own.node_id).sort();
  const wasDown = (id: string) =>
    last?.status.members.some(
      (one) => one.id === id && !one.healthy && isHealthKnown(last.status, one),
    );
  return (
    <div class="outage" role="alert">
      <Icon name="warning" />
      <p class="grow">
        <strong>{last?.own.node_id ?? "This node"} does not respond.</strong>{" "}
        {last && `Last contact: ${time(last.atMs)}. `}The page reconnects when it is back.
      </p>
      {others.map(([id, url]) => (
        <a key={id} class="button" href={`${url}/#${view}`}>
          Open {id}
          {wasDown(id) && <span class="muted">(was down)</span>}
        </a>
      ))}
    </div>
  );
}
