import { type Api, problemOf } from "../api/client.ts";
import type { Json, JsonMap } from "../api/types.ts";
import { useResource } from "../api/use-resource.ts";
import { useSession } from "../app/session.ts";
import { Badge } from "../ui/card.tsx";
import { count, number } from "../ui/format.ts";
import { Pager, useCursor } from "../ui/pager.tsx";
import { Loaded, Notice } from "../ui/states.tsx";
import { isList, isMap } from "../values/entities.ts";
import { fieldsOf, type Version, Versions } from "./versions.tsx";

interface Entry {
  readonly index: number;
  readonly operations?: Json;
  /** The Base64 payload of a command that is not JSON. */
  readonly data?: string;
  readonly sql?: string;
  /** The readable part of `data`. */
  readonly text?: string;
  readonly rejected?: boolean;
}

interface Page {
  readonly entries: readonly Entry[];
  readonly after: number | null;
  /** Of the last replay, for the whole file. */
  readonly refused_count: number;
  readonly refused: readonly { readonly index: number; readonly message: string }[];
}

const PAGE_WRITES = 10;
const REFUSALS_MAX = 20;
const OPERATIONS_MAX = 5;
const ENTITY_WRITE = /^(put|patch|delete|increment)_(node|edge)$/;

export function SalvagedWrites({ path }: { readonly path: string }) {
  const { api } = useSession();
  const cursor = useCursor();
  const pagePath = `${path}?limit=${PAGE_WRITES}${cursor.parameter}`;
  const page = useResource(pagePath, () => api.get<Page>(pagePath));
  return (
    <Loaded resource={page}>
      {(data) => (
        <>
          {data.refused_count > 0 && <Refusals {...data} />}
          {data.entries.map((entry) => (
            <Write key={entry.index} {...entry} />
          ))}
          <Pager {...cursor.pager(data.after)} />
        </>
      )}
    </Loaded>
  );
}

function Refusals({ refused, refused_count }: Page) {
  const shown = refused.slice(0, REFUSALS_MAX);
  return (
    <Notice tone="warn">
      <strong>The last replay refused {count(refused_count, "write")}</strong>
      {shown.map(({ index, message }) => (
        <p key={index}>{`Entry ${number(index)}: ${message}`}</p>
      ))}
      {refused_count > shown.length && (
        <p>{count(refused_count - shown.length, "more refusal")} not shown</p>
      )}
    </Notice>
  );
}

function Write({ index, operations, data, sql, text, rejected }: Entry) {
  // The current value of an entity comes from a data route.
  const hasData = !useSession().identity.admin_listener;
  const all =
    hasData && isMap(operations) && isList(operations.ops) ? operations.ops.filter(isMap) : [];
  const shown = all.filter(({ op }) => ENTITY_WRITE.test(String(op))).slice(0, OPERATIONS_MAX);
  const title = `Entry ${number(index)}${rejected ? " (had no effect)" : ""}`;
  // SQL rows and schema changes have no single entity to compare with.
  if (shown.length === 0)
    return (
      <Versions
        versions={[
          { title, content: new Map([["command", operations ?? sql ?? text ?? data ?? null]]) },
        ]}
      />
    );
  return (
    <>
      {shown.map((operation, at) => (
        <Operation key={at} title={title} operation={operation} />
      ))}
      {all.length > shown.length && (
        <p class="muted">{`${title} has ${count(all.length - shown.length, "more operation")}: see nornicctl salvage show.`}</p>
      )}
    </>
  );
}

function Operation({ title, operation }: { readonly title: string; readonly operation: JsonMap }) {
  const { api } = useSession();
  const [verb = "", entity] = String(operation.op).split("_");
  const path = `${entity}s/${encodeURIComponent(String(operation.id))}?types=exact`;
  const current = useResource(path, () => currentContent(api, path));
  const written =
    verb === "increment" ? `Adds ${operation.by} to ${operation.property}` : fieldsOf(operation);
  const salvaged: Version = {
    title,
    note: `${verb} ${entity === "edge" ? "relationship" : "node"} ${operation.id}`,
    content: verb === "delete" ? "Deleted" : written,
    action: operation.if !== undefined && <Badge>guarded</Badge>,
  };
  return (
    <Versions versions={[salvaged, { title: "Current", content: current.data ?? "Loading…" }]} />
  );
}

async function currentContent(api: Api, path: string): Promise<Version["content"]> {
  try {
    return fieldsOf(await api.get<JsonMap>(path));
  } catch (error) {
    const { code, detail } = problemOf(error);
    return code === "NOT_FOUND" ? "Does not exist" : `Could not be read: ${detail}`;
  }
}
