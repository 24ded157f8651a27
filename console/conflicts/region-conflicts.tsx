import { useState } from "preact/hooks";
import { useResource } from "../api/use-resource.js";
import { useSession } from "../app/session.js";
import { Card } from "../ui/card.js";
import { useConfirm } from "../ui/confirm.js";
import { Pager, useCursor } from "../ui/pager.js";
import { Empty, Loaded, Notice } from "../ui/states.js";
import { Tabs } from "../ui/tabs.js";
import { type Conflict, ConflictItem, type Resolution } from "./conflict-item.js";

const POLL_MS = 2_000;
const PAGE_ENTITIES = 25;
const STATES = { Open: "open", Resolved: "ended" } as const;

export function RegionConflicts() {
  const [tab, setTab] = useState<keyof typeof STATES>("Open");
  const tabs = <Tabs label="State" names={["Open", "Resolved"]} selected={tab} onSelect={setTab} />;
  return (
    <Card title="Conflicts between regions" actions={tabs}>
      <ConflictList key={tab} state={STATES[tab]} />
    </Card>
  );
}

function ConflictList({ state }: { readonly state: "open" | "ended" }) {
  const { api } = useSession();
  const cursor = useCursor();
  const path = `admin/conflicts?state=${state}&limit=${PAGE_ENTITIES}${cursor.parameter}`;
  const page = useResource(
    path,
    () => api.get<{ conflicts: readonly Conflict[]; after?: string }>(path),
    POLL_MS,
  );
  const [dialog, confirm] = useConfirm();
  const [resolved, setResolved] = useState<string>();
  const onResolve = ({ id }: Conflict, { title, body, choice }: Resolution) =>
    confirm({
      title,
      body: (
        <>
          {body}
          <p>
            The resolution is a new write, which replaces the conflicting versions in every region.
          </p>
        </>
      ),
      verb: "Resolve",
      action: async (form) => {
        await api
          .post(`admin/conflicts/${encodeURIComponent(id)}/resolve`, choice(form))
          .finally(page.reload);
        setResolved(id);
      },
    });
  return (
    <>
      {resolved && (
        <Notice tone="good">
          Resolved <code>{resolved}</code>
        </Notice>
      )}
      <Loaded resource={page}>
        {({ conflicts, after }) => (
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
                onResolve={(how) => onResolve(conflict, how)}
              />
            ))}
            <Pager {...cursor.pager(after)} />
          </>
        )}
      </Loaded>
      {dialog}
    </>
  );
}
