import type { ComponentChildren } from "preact";
import { OUTCOMES } from "../api/outcomes.ts";
import type { Problem } from "../api/types.ts";
import type { Resource } from "../api/use-resource.ts";
import { Icon, type IconName } from "./icon.tsx";

interface EmptyProps {
  readonly icon: IconName;
  readonly title: string;
  readonly children?: ComponentChildren;
}

export function Empty({ icon, title, children }: EmptyProps) {
  return (
    <div class="empty">
      <Icon name={icon} />
      <strong>{title}</strong>
      {children}
    </div>
  );
}

export function Loading() {
  return (
    <div class="skeleton" role="status" aria-label="Loading">
      <span />
      <span />
      <span />
    </div>
  );
}

interface FailureProps {
  readonly problem: Problem;
  /** The request could have changed something, so its outcome is shown. */
  readonly isWrite?: boolean;
  /** Replaces the usual description of the outcome. */
  readonly outcomeText?: string;
  readonly onRetry?: () => void;
}

export function Failure({ problem, isWrite, outcomeText, onRetry }: FailureProps) {
  const { title, detail, hint, outcome, position } = problem;
  return (
    <div class="notice bad" role="alert">
      <Icon name="warning" />
      <div>
        <strong>{title}</strong>
        {position ? <pre>{detail}</pre> : <p>{detail}</p>}
        {hint && <p class="muted">{hint}</p>}
        {isWrite && <p class="muted">{outcomeText ?? OUTCOMES[outcome]}</p>}
      </div>
      {onRetry && (
        <button type="button" onClick={onRetry}>
          Retry
        </button>
      )}
    </div>
  );
}

export function Notice({
  tone,
  children,
}: {
  readonly tone: "good" | "warn" | "bad" | "info";
  readonly children: ComponentChildren;
}) {
  return (
    <div class={`notice ${tone}`} role="status">
      <Icon name={tone === "good" ? "check" : "warning"} />
      <div>{children}</div>
    </div>
  );
}

interface LoadedProps<T> {
  readonly resource: Resource<T>;
  children(data: T): ComponentChildren;
}

/** Renders a resource's data, its failure, or a placeholder until the first response. */
export function Loaded<T>({ resource: { data, problem, reload }, children }: LoadedProps<T>) {
  if (problem !== undefined) return <Failure problem={problem} onRetry={reload} />;
  return data === undefined ? <Loading /> : children(data);
}

export function NeedsRole({ needed, held }: { readonly needed: string; readonly held: string }) {
  return (
    <div class="page">
      <div class="card">
        <Empty icon="lock" title={`This view needs the role ${needed}`}>
          <p>You are signed in with the role {held}.</p>
        </Empty>
      </div>
    </div>
  );
}
