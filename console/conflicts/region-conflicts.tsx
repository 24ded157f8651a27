import { useLayoutEffect, useState } from "preact/hooks";
import { useResource } from "../api/use-resource.ts";
import { useSession } from "../app/session.ts";
import type { NodeState } from "../app/use-node.ts";
import { Card } from "../ui/card.tsx";
import { useConfirm } from "../ui/confirm.tsx";
import { Pager, useCursor } from "../ui/pager.tsx";
import { Empty, Loaded, Notice } from "../ui/states.tsx";
import { Tabs } from "../ui/tabs.tsx";
import { type Conflict, isReport } from "./conflict.ts";
import { ConflictItem } from "./conflict-item.tsx";
import type { Resolution } from "./resolutions.tsx";

const POLL_MS = 2_000;
const PAGE_ENTITIES = 25;
const STATES = { Open: "open", Resolved: "ended" } as const;

interface ConflictPage {
  readonly conflicts: readonly Conflict[];
  readonly after?: string;
  /** A resolution ends only its own conflict. */
  readonly explicit?: true;
}

/** The states in which a region's writes arrive, or are not expected. */
const SETTLED_STATES = ["streaming", "waiting", "given_up"];

export function RegionConflicts({ node: { status } }: { readonly node: NodeState }) {
  const absent = status.regions?.filter(({ state }) => !SETTLED_STATES.includes(state)) ?? [];
  const [tab, setTab] = useState<keyof typeof STATES>("Open");
  const tabs = <Tabs label="State" names={["Open", "Resolved"]} selected={tab} onSelect={setTab} />;
  return (
    <Card title="Conflicts between regions" actions={tabs}>
      {absent.map(({ region }) => (
        <Notice key={region} tone="warn">
          {`Region ${region} is not in contact. Conflicts with its latest writes appear when they arrive.`}
        </Notice>
      ))}
      <ConflictList key={tab} state={STATES[tab]} />
    </Card>
  );
}

/** Returns to the previous page when the last one has become empty. */
function usePage(state: "open" | "ended") {
  const { api } = useSession();
  const cursor = useCursor();
  const path = `admin/conflicts?state=${state}&limit=${PAGE_ENTITIES}${cursor.parameter}`;
  const load = () => api.get<ConflictPage>(path);
  const page = useResource(path, load, POLL_MS);
  const pager = cursor.pager(page.data?.after);
  useLayoutEffect(() => {
    if (page.data?.conflicts.length === 0) pager.onPrevious?.();
  }, [page.data]);
  return { page, pager };
}

function ConflictList({ state }: { readonly state: "open" | "ended" }) {
  const { api } = useSession();
  const { page, pager } = usePage(state);
  const [dialog, confirm] = useConfirm();
  const [resolved, setResolved] = useState<Conflict & { readonly changed: boolean | undefined }>();
  const onResolve = (conflict: Conflict, { title, body, choice }: Resolution) =>
    confirm({
      title,
      body: (
        <>
          {body}
          <p>The resolution is a new write, which reaches every region.</p>
        </>
      ),
      verb: "Resolve",
      action: async (form) => {
        const { changed } = await api
          .post<{ changed?: boolean }>(
            `admin/conflicts/${encodeURIComponent(conflict.id)}/resolve`,
            choice(form),
          )
          .finally(page.reload);
        setResolved({ ...conflict, changed });
      },
    });
  return (
    <>
      {resolved && (
        <Notice tone="good">
          {isReport(resolved) ? "Marked as reviewed" : "Resolved"} <code>{resolved.id}</code>
          {resolved.changed === false && ". The data is unchanged."}
        </Notice>
      )}
      <Loaded resource={page}>
        {({ conflicts, explicit }) => (
          <>
            {conflicts.length === 0 && (
              <Empty
                icon="check"
                title={state === "open" ? "No open conflicts" : "No recently resolved conflicts"}
              >
                <p>
                  A conflict arises when two regions write the same field before either has received
                  the other's write.
                </p>
              </Empty>
            )}
            {conflicts.map((conflict) => (
              <ConflictItem
                key={conflict.id}
                conflict={conflict}
                listed={conflicts}
                isExplicit={explicit === true}
                onResolve={(how) => onResolve(conflict, how)}
              />
            ))}
            <Pager {...pager} />
          </>
        )}
      </Loaded>
      {dialog}
    </>
  );
}
