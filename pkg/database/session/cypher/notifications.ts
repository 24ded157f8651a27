import type { Notice } from "../../cypher/index.ts";

/** A notice under the names that Neo4j's clients know, whatever the protocol. */
export interface Notification {
  readonly code: string;
  readonly title: string;
  readonly description: string;
  readonly severity: "WARNING" | "INFORMATION";
  readonly category: "UNRECOGNIZED" | "PERFORMANCE" | "UNSUPPORTED" | "DEPRECATION" | "SECURITY";
  readonly position: Notice["place"];
  /** The GQL status code and its description. */
  readonly status: string;
  readonly statusText: string;
}

type Kind = Omit<Notification, "description" | "position" | "statusText"> & {
  readonly condition: string;
};

const unrecognized = (name: string, what: string, status: string): Kind => ({
  code: `Neo.ClientNotification.Statement.${name}Warning`,
  title: `The provided ${what} is not in the database.`,
  severity: "WARNING",
  category: "UNRECOGNIZED",
  status,
  condition: `${what} does not exist`,
});

const DEPRECATED: Kind = {
  code: "Neo.ClientNotification.Statement.FeatureDeprecationWarning",
  title: "This feature is deprecated.",
  severity: "WARNING",
  category: "DEPRECATION",
  status: "01N00",
  condition: "feature deprecated",
};

const KINDS: Readonly<Record<Notice["kind"], Kind>> = {
  UnknownLabel: unrecognized("UnknownLabel", "label", "01N50"),
  UnknownType: unrecognized("UnknownRelationshipType", "relationship type", "01N51"),
  UnknownProperty: unrecognized("UnknownPropertyKey", "property key", "01N52"),
  UnknownCsvColumn: {
    ...unrecognized("UnknownCsvColumn", "column", "01N52"),
    title: "The provided column is not in the header of the file.",
  },
  DroppedCsvValues: {
    ...unrecognized("DroppedCsvValues", "column", "01000"),
    title: "Values in columns without a name were dropped.",
  },
  CartesianProduct: {
    code: "Neo.ClientNotification.Statement.CartesianProduct",
    title: "This query builds a cartesian product between disconnected patterns.",
    severity: "INFORMATION",
    category: "PERFORMANCE",
    status: "03N90",
    condition: "cartesian product",
  },
  ShadowedVariable: DEPRECATED,
  EmptyBatch: DEPRECATED,
  WriteBeforeBatches: DEPRECATED,
  UnavailableNode: {
    code: "Neo.ClientNotification.Cluster.ServerNotAvailable",
    title: "The transactions of a member are not listed.",
    severity: "WARNING",
    category: "UNSUPPORTED",
    status: "01N82",
    condition: "server is not available",
  },
  IgnoredBookmark: {
    code: "Neo.ClientNotification.Transaction.BookmarkIgnored",
    title: "A bookmark of another history was ignored.",
    severity: "WARNING",
    category: "UNRECOGNIZED",
    status: "01000",
    condition: "bookmark ignored",
  },
};

export function toNotification(notice: Notice): Notification {
  const { condition, ...kind } = KINDS[notice.kind];
  const description = describe(notice);
  const word = kind.severity === "WARNING" ? "warn" : "info";
  const statusText = `${word}: ${condition}. ${description}`;
  return { ...kind, description, position: notice.place, statusText };
}

function describe({ kind, subject, nearest }: Notice): string {
  if (kind === "UnavailableNode") return subject;
  if (kind === "IgnoredBookmark")
    return `The bookmark ${subject} belongs to another history, so the transaction may not see the write that it refers to`;
  if (kind === "CartesianProduct")
    return `The patterns of one MATCH have nothing in common, so that each row of one is joined with each row of the other: ${subject}`;
  if (kind === "ShadowedVariable")
    return `The variable \`${subject}\` hides one of the outer query. Neo4j rejects this: rename it`;
  if (kind === "WriteBeforeBatches")
    return "If an earlier clause has written, these batches commit with it in one transaction. To commit each batch, run that clause as a separate statement";
  if (kind === "EmptyBatch")
    return `IN TRANSACTIONS OF ${subject} ROWS runs with one row per transaction. Neo4j rejects it: use a positive number`;
  if (kind === "DroppedCsvValues")
    return `Values in columns without a name were dropped, and the other values of those rows may be shifted: ${subject}`;
  const who = {
    UnknownCsvColumn: "The file has no column",
    UnknownLabel: "No node has the label",
    UnknownType: "No relationship has the type",
    UnknownProperty: "Nothing has the property",
  }[kind];
  const hint = nearest === undefined ? "Is it spelt right?" : `Did you mean \`${nearest}\`?`;
  return `${who} \`${subject}\`. ${hint}`;
}
