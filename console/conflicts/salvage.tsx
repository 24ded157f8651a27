import { useState } from "preact/hooks";
import { sh } from "../../pkg/base/shell.ts";
import { useResource } from "../api/use-resource.ts";
import { useSession } from "../app/session.ts";
import type { NodeState } from "../app/use-node.ts";
import { Badge, Card } from "../ui/card.tsx";
import { type Confirmation, useConfirm } from "../ui/confirm.tsx";
import { count, number, time } from "../ui/format.ts";
import { Empty, Loaded, Notice } from "../ui/states.tsx";
import { SalvagedWrites } from "./salvaged-writes.tsx";

interface SalvageFile {
  readonly id: string;
  readonly commands: number;
  readonly primary: string;
  readonly at: number;
  readonly replayed_at: number | null;
  readonly refused_count: number;
  readonly recovery: "replay" | "forced_replay" | "script";
  /** The path of a snapshot with the writes that the file lacks. */
  readonly state: string | null;
}

interface ReplayReport {
  readonly applied: number;
  readonly known: number;
  readonly refused_count: number;
}

const POLL_MS = 2_000;

/** The writes that only this node had when it lost the primary role. */
export function Salvage({ node: { own, urls } }: { readonly node: NodeState }) {
  const { api } = useSession();
  const list = useResource(
    "salvage",
    () => api.get<{ files: readonly SalvageFile[] }>("admin/salvage"),
    POLL_MS,
  );
  const [dialog, confirm] = useConfirm();
  const others = [...urls].filter(([id]) => id !== own.node_id);
  const links = others.map(([id, url]) => (
    <a key={id} href={`${url}/#conflicts`}>
      Files on {id}
    </a>
  ));
  return (
    <Card
      title="Salvaged writes"
      note={`Writes that only ${own.node_id} had when it lost the primary role`}
      actions={links}
    >
      <Loaded resource={list}>
        {({ files }) =>
          files.length === 0 ? (
            <Empty icon="check" title={`No salvage files on ${own.node_id}`}>
              <p>Each node keeps its own files. After a failover, look on the former primary.</p>
            </Empty>
          ) : (
            files.map((file) => (
              <FileItem key={file.id} file={file} confirm={confirm} onChange={list.reload} />
            ))
          )
        }
      </Loaded>
      {dialog}
    </Card>
  );
}

interface FileProps {
  readonly file: SalvageFile;
  confirm(confirmation: Confirmation): void;
  onChange(): void;
}

function FileItem({ file, confirm, onChange }: FileProps) {
  const { api } = useSession();
  const [report, setReport] = useState<ReplayReport>();
  const path = `admin/salvage/${encodeURIComponent(file.id)}`;
  const writes = count(file.commands, "write");
  const replay = () =>
    confirm({
      title: `Replay ${writes}?`,
      body: (
        <p>
          Each is applied once, in order, on the primary. A write without a version guard replaces
          what clients have written since. A guarded write is refused if its record has changed.
        </p>
      ),
      verb: "Replay",
      action: () => api.post<ReplayReport>(`${path}/replay`).then(setReport).finally(onChange),
    });
  const discard = () =>
    confirm({
      title: "Discard this salvage file?",
      body: (
        <p>
          {file.replayed_at === null
            ? `It was not replayed, so its ${writes} will be lost.`
            : "Writes that the replay refused will be lost."}{" "}
          This cannot be undone.
        </p>
      ),
      verb: "Discard",
      isDestructive: true,
      action: () => api.post(`${path}/discard`).finally(onChange),
    });
  return (
    <article class="item" aria-label={file.id}>
      <header>
        <h3>
          <code>{file.id}</code>
        </h3>
        <span class="muted grow">{`${writes} · salvaged ${time(file.at)} · new primary ${file.primary}`}</span>
        {file.replayed_at === null ? (
          <Badge tone="warn">not replayed</Badge>
        ) : (
          <Badge tone={file.refused_count > 0 ? "warn" : "good"}>
            replayed {time(file.replayed_at)}
          </Badge>
        )}
        <button type="button" class="small" onClick={discard}>
          Discard
        </button>
        {file.recovery === "replay" && (
          <button type="button" class="small primary" onClick={replay}>
            Replay
          </button>
        )}
      </header>
      {file.recovery !== "replay" && <ReviewNotice {...file} />}
      {file.state && (
        <Notice tone="warn">
          The file lacks the earliest writes. The snapshot <code>{file.state}</code> on this node
          has them.
        </Notice>
      )}
      {report && <Report {...report} />}
      <SalvagedWrites key={file.replayed_at} path={path} />
    </article>
  );
}

function ReviewNotice({ id, recovery }: SalvageFile) {
  const command = recovery === "script" ? ["script", id] : ["replay", id, "--force"];
  return (
    <Notice tone="warn">
      These writes may contain ids that the new primary has since assigned to something else. Review
      them, and recover them with <code>{sh`nornicctl salvage ${command}`}</code>.
    </Notice>
  );
}

function Report({ applied, known, refused_count }: ReplayReport) {
  return (
    <Notice tone={refused_count === 0 ? "good" : "warn"}>
      <strong>{`${number(applied)} applied, ${number(known)} already there, ${number(refused_count)} refused`}</strong>
    </Notice>
  );
}
