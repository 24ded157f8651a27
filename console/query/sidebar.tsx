import { colorOf } from "../graph/colors.ts";
import { useConfirm } from "../ui/confirm.tsx";
import { count, number, shorten } from "../ui/format.ts";
import { IconButton } from "../ui/icon.tsx";
import { Loaded } from "../ui/states.tsx";
import { quoteName } from "../values/literal.ts";
import type { SavedQuery } from "./saved-queries.ts";
import type { Schema } from "./schema.ts";
import type { Workbench } from "./use-workbench.ts";

const NAMES_MAX = 40;

export function Sidebar({ workbench }: { readonly workbench: Workbench }) {
  const { schema, history, execution, browse, recall } = workbench;
  const [dialog, confirm] = useConfirm();
  const clear = () =>
    confirm({
      title: "Clear the history?",
      body: <p>This deletes {count(history.statements.length, "statement")} from this browser.</p>,
      verb: "Clear",
      isDestructive: true,
      action: async () => history.clear(),
    });
  return (
    <aside class="sidebar">
      <section aria-label="Schema">
        <header>
          <h2>Schema</h2>
          <IconButton icon="refresh" label="Reload the schema" onClick={schema.reload} />
        </header>
        <fieldset disabled={execution.state?.isRunning === true}>
          <Loaded resource={schema}>
            {(data) => <SchemaNames schema={data} browse={browse} />}
          </Loaded>
        </fieldset>
      </section>
      <SavedQueries workbench={workbench} />
      <section aria-label="History">
        <header>
          <h2>History</h2>
          {history.statements.length > 0 && (
            <button type="button" class="quiet" onClick={clear}>
              Clear
            </button>
          )}
        </header>
        {history.statements.length === 0 && <p class="muted">No statements yet.</p>}
        {history.statements.map((statement) => (
          <button
            key={statement}
            type="button"
            class="recall"
            title={shorten(statement, 500)}
            onClick={() => recall(statement)}
          >
            {shorten(statement, 200)}
          </button>
        ))}
      </section>
      {dialog}
    </aside>
  );
}

function SavedQueries({ workbench: { saved, recall } }: { readonly workbench: Workbench }) {
  const [dialog, confirm] = useConfirm();
  const remove = ({ name, text }: SavedQuery) =>
    confirm({
      title: `Delete the saved query ${name}?`,
      body: <pre class="quote">{shorten(text, 2_000)}</pre>,
      verb: "Delete",
      isDestructive: true,
      action: async () => saved.remove(name),
    });
  return (
    <section aria-label="Saved queries">
      <header>
        <h2>Saved queries</h2>
      </header>
      {saved.queries.length === 0 && <p class="muted">None yet.</p>}
      {saved.queries.map((query) => (
        <div key={query.name} class="saved">
          <button
            type="button"
            class="recall"
            title={shorten(query.text, 500)}
            onClick={() => recall(query.text)}
          >
            {query.name}
          </button>
          <IconButton icon="close" label={`Delete ${query.name}`} onClick={() => remove(query)} />
        </div>
      ))}
      {dialog}
    </section>
  );
}

function SchemaNames({
  schema,
  browse,
}: {
  readonly schema: Schema;
  browse(statement: string): void;
}) {
  return (
    <>
      <p class="muted">
        {count(schema.nodes, "node")} · {count(schema.edges, "relationship")}
      </p>
      <Names
        title="Labels"
        names={schema.labels}
        hasColors
        onSelect={(name) => browse(`MATCH (n:${name}) RETURN n LIMIT 25`)}
      />
      <Names
        title="Relationship types"
        names={schema.types}
        onSelect={(name) => browse(`MATCH path = ()-[:${name}]->() RETURN path LIMIT 25`)}
      />
      <Names
        title="Property keys"
        names={schema.keys}
        onSelect={(name) =>
          browse(
            `MATCH (n) WHERE n.${name} IS NOT NULL RETURN n.${name} AS value, n AS found LIMIT 25\nUNION ALL\n` +
              `MATCH p = ()-[r]->() WHERE r.${name} IS NOT NULL RETURN r.${name} AS value, p AS found LIMIT 25`,
          )
        }
      />
    </>
  );
}

interface NamesProps {
  readonly title: string;
  readonly names: readonly string[];
  readonly hasColors?: boolean;
  onSelect(quoted: string): void;
}

function Names({ title, names, hasColors, onSelect }: NamesProps) {
  if (names.length === 0) return null;
  return (
    <>
      <h3>{title}</h3>
      <div class="chips">
        {names.slice(0, NAMES_MAX).map((name) => (
          <button
            key={name}
            type="button"
            class="chip"
            title={name}
            onClick={() => onSelect(quoteName(name))}
          >
            {hasColors && <span class="dot" style={{ background: colorOf(name) }} />}
            <span>{name}</span>
          </button>
        ))}
        {names.length > NAMES_MAX && (
          <span class="muted">and {number(names.length - NAMES_MAX)} more</span>
        )}
      </div>
    </>
  );
}
