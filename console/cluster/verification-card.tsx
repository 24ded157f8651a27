import type { ClusterDiagnostics, Comparison, VerificationRound } from "../api/types.ts";
import { type Resource, useResource } from "../api/use-resource.ts";
import { hasRole, useSession } from "../app/session.ts";
import { Badge, Card, Facts } from "../ui/card.tsx";
import { useConfirm } from "../ui/confirm.tsx";
import { number, time } from "../ui/format.ts";
import { Loaded } from "../ui/states.tsx";
import { unknownWithout } from "./knowledge.ts";

/** The response of `GET /admin/verify`. */
interface FullCheck {
  readonly running: boolean;
  readonly read?: number;
  readonly of?: number;
  readonly report?: { readonly result: Comparison; readonly position: { readonly index: number } };
  readonly error?: string;
}

const POLL_MS = 2_000;
const TONES = { equal: "good", different: "bad", unknown: "warn" } as const;

interface VerificationProps {
  readonly diagnostics: Resource<ClusterDiagnostics>;
  readonly isStandalone: boolean;
}

export function VerificationCard({ diagnostics, isStandalone }: VerificationProps) {
  const { api, identity } = useSession();
  const check = useResource("verify", () => api.get<FullCheck>("admin/verify"), POLL_MS);
  const [dialog, confirm] = useConfirm();
  const verify = () =>
    confirm({
      title: "Verify all data?",
      body: (
        <p>
          This reads all data
          {isStandalone ? "" : " on every replica, and repairs replicas that differ"}. It can take
          minutes on a large database. Clients are still served.
        </p>
      ),
      verb: "Verify",
      action: () => api.post("admin/verify").finally(check.reload),
    });
  const button = hasRole(identity, "admin") && (
    <button type="button" class="small" onClick={verify}>
      Verify now
    </button>
  );
  return (
    <Card title="Verification" actions={button}>
      <Loaded resource={diagnostics}>
        {(data) => (
          <Facts
            facts={[
              ...(isStandalone ? [] : roundFacts(data)),
              ["Full check", checkText(check.data)],
            ]}
          />
        )}
      </Loaded>
      {dialog}
    </Card>
  );
}

function lastRound(diagnostics: ClusterDiagnostics): VerificationRound | undefined {
  return Object.values(diagnostics)
    .flatMap(({ verification }) => verification ?? [])
    .sort((a, b) => a.index - b.index || a.at - b.at)
    .at(-1);
}

function roundFacts(diagnostics: ClusterDiagnostics) {
  const round = lastRound(diagnostics);
  // Only the member that led a round reports it.
  if (round === undefined)
    return [["Replicas", unknownWithout(diagnostics) ?? "not compared yet"]] as const;
  const { result, at, index, nodes } = round;
  return [
    [
      "Replicas",
      <Badge key="result" tone={TONES[result]}>
        {result}
      </Badge>,
    ],
    ["Compared", `${time(at)}, at index ${number(index)}`],
    ...nodes
      .filter(({ status }) => status !== "equal")
      .map(({ id, status, reason }) => [id, reason ?? status] as const),
  ] as const;
}

function checkText(check: FullCheck | undefined) {
  if (check === undefined) return "–";
  if (check.running && !check.of) return "running";
  if (check.running)
    return `running: ${number(check.read ?? 0)} of ${number(check.of ?? 0)} entities`;
  if (check.report === undefined) return check.error ?? "none since this node started";
  const { result, position } = check.report;
  return (
    <>
      <Badge tone={TONES[result]}>{result}</Badge> at index {number(position.index)}
    </>
  );
}
