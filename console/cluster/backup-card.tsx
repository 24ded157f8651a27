import type { ClusterDiagnostics } from "../api/types.ts";
import type { Resource } from "../api/use-resource.ts";
import { Badge, Card, Facts } from "../ui/card.tsx";
import { duration, number, time } from "../ui/format.ts";
import { Loaded } from "../ui/states.tsx";
import { unknownWithout } from "./knowledge.ts";

const TONES = { archiving: "good", starting: "warn", passive: "warn", failing: "bad" } as const;

export function BackupCard({
  diagnostics,
}: {
  readonly diagnostics: Resource<ClusterDiagnostics>;
}) {
  return (
    <Card title="Backup">
      <Loaded resource={diagnostics}>{(data) => <BackupFacts diagnostics={data} />}</Loaded>
    </Card>
  );
}

function BackupFacts({ diagnostics }: { readonly diagnostics: ClusterDiagnostics }) {
  const all = Object.values(diagnostics).flatMap(({ health }) => health?.backup ?? []);
  // Only the leader archives; the others report `passive`.
  const backup = all.find(({ state }) => state !== "passive") ?? all[0];
  if (backup === undefined) {
    return (
      <p class="muted padded">
        Continuous backup is off. Set <code>NORNICDB_BACKUP_URL</code>.
      </p>
    );
  }
  const { state, url, ageMs, archivedIndex, snapshotAtMs, error, warnings = [] } = backup;
  return (
    <Facts
      facts={[
        [
          "State",
          <Badge key="state" tone={TONES[state]}>
            {state === "passive" ? (unknownWithout(diagnostics) ?? "no member archives") : state}
          </Badge>,
        ],
        ["Age", ageMs === null ? "–" : duration(ageMs)],
        ["Archived index", archivedIndex === null ? "–" : number(archivedIndex)],
        ["Last snapshot", snapshotAtMs === null ? "–" : time(snapshotAtMs)],
        ["Location", url],
        ...(error === null ? [] : [["Error", error] as const]),
        ...(warnings.length === 0 ? [] : [["Warning", warnings.join("; ")] as const]),
      ]}
    />
  );
}
