import type { Catalog } from "../../sql/index.ts";

/** The catalogs that have a row for each column. */
const COLUMN_CATALOGS = /^(pg_attribute|columns|column_udt_usage|element_types)$/;
/** The catalogs that have a row for each view. */
const VIEW_CATALOGS = /^(pg_class|pg_views|tables|views)$/;

/** Records, while a statement is compiled, how much of the graph's schema its result depends on. */
export class ColumnDemand {
  /** The labels whose columns it uses without naming them, as `*` does. */
  readonly expanded = new Set<string>();
  listsLabels = false;
  listsColumns = false;

  get isEmpty(): boolean {
    return this.expanded.size === 0 && !this.listsLabels;
  }

  /** @param text - the statement */
  observing(catalog: Catalog, text: string): Pick<Catalog, "find"> {
    return {
      find: (path, position) => {
        const relation = catalog.find(path, position);
        const { label, name, definition } = relation;
        if (label !== undefined) return { ...relation, onExpand: () => this.expanded.add(label) };
        if (definition !== undefined) return relation;
        this.listsColumns ||=
          COLUMN_CATALOGS.test(name) || (name === "pg_class" && /relnatts/i.test(text));
        this.listsLabels ||= this.listsColumns || VIEW_CATALOGS.test(name);
        return relation;
      },
    };
  }
}
