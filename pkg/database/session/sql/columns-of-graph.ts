import type { Clock } from "../../../runtime/index.ts";
import { collectIfTight } from "../../../runtime/node/garbage-collection.ts";
import type { SqlReader } from "../../../storage/index.ts";
import {
  type ColumnTooNarrow,
  LabelSchema,
  type PropertyTypes,
  propertyTypesOf,
  SqlError,
  type UnknownColumn,
} from "../../sql/index.ts";
import type { ColumnDemand } from "./column-demand.ts";
import { type SurveyedGraph, survey } from "./label-survey.ts";
import { SQL_LIMITS } from "./limits.ts";

type GraphSamples = Pick<SqlReader, "sample"> & SurveyedGraph;

const LARGE_NODE_CHARS = 1024 * 1024;
/** Reading, verifying and parsing a node leaves this many copies as garbage. */
const NODE_COPIES = 8;

function toTypes(properties: string): string {
  if (properties.length > LARGE_NODE_CHARS) collectIfTight(NODE_COPIES * properties.length);
  return JSON.stringify(propertyTypesOf(JSON.parse(properties)));
}

/**
 * The columns of each label, inferred from a sample of its nodes. Other properties are added when a
 * statement names them, or depends on all of them.
 */
export class ColumnsOfGraph {
  readonly #clock: Clock;
  #shapes = new Map<string, LabelSchema>();
  #foundMs: number | undefined;
  /** Changes whenever an inferred name or type does. */
  generation = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  shapes(reader: GraphSamples): readonly LabelSchema[] {
    const nowMs = this.#clock.monotonicMs();
    if (this.#foundMs === undefined) this.look(reader);
    else if (nowMs - this.#foundMs > SQL_LIMITS.columnsKeptMs) {
      // The statements that run during a refresh use the known columns, instead of sampling too.
      this.#foundMs = nowMs;
      this.look(reader);
    }
    return [...this.#shapes.values()];
  }

  /** A value did not fit into its column. @returns false if the label has gone meanwhile */
  widen({ label, property, type }: ColumnTooNarrow): boolean {
    const shape = this.#shapes.get(label);
    shape?.widen(property, type);
    this.generation += 1;
    return shape !== undefined;
  }

  /** Looks for a property that a statement names, in all nodes. @returns whether there is one */
  find(reader: GraphSamples, { text, raw }: UnknownColumn["column"]): boolean {
    const isIt = (key: string) => key === text || (raw !== undefined && key.toLowerCase() === text);
    let isFound = false;
    for (const shape of this.#shapes.values()) {
      const stored = text.startsWith("$") ? `$${text}` : text;
      const place = { label: shape.label, key: stored };
      for (const { properties } of reader.sample(place, SQL_LIMITS.nodesSampledAgain, toTypes)) {
        const found = JSON.parse(properties) as PropertyTypes;
        const own = found.filter(([key]) => isIt(key) && !shape.has(key));
        shape.addSample(own, true);
        isFound ||= own.length > 0;
      }
    }
    return isFound;
  }

  /**
   * Finds all labels and properties of the reader's snapshot that a statement depends on.
   * @throws SqlError `54011` if it needs more columns than a view can have
   */
  complete(reader: GraphSamples, { expanded, listsLabels, listsColumns }: ColumnDemand): void {
    if (listsLabels) {
      const labels = reader.source.labels();
      if (labels.length !== this.#shapes.size || !labels.every((one) => this.#shapes.has(one)))
        this.look(reader);
    }
    const labels = listsColumns ? [...this.#shapes.keys()] : [...expanded];
    const shapes = labels.flatMap((label) => this.#shapes.get(label) ?? []);
    survey(
      reader,
      shapes.filter(({ isTruncated }) => !isTruncated),
    );
    for (const label of expanded)
      if (this.#shapes.get(label)?.isTruncated) this.#renew(reader, label);
  }

  /** Drops the columns of properties that no node has any more. */
  #renew(reader: GraphSamples, label: string): void {
    const shape = this.#newShape(label);
    survey(reader, [shape]);
    if (shape.isTruncated)
      throw new SqlError("54011", `the label ${label} has more properties than * can return`, {
        hint: "name the columns, or read nodes.properties",
      });
    this.#shapes.set(label, shape);
    this.generation += 1;
  }

  #newShape(label: string): LabelSchema {
    return new LabelSchema(label, () => {
      this.generation += 1;
    });
  }

  /** Log positions start again in a restored store. */
  forgetPositions(): void {
    for (const shape of this.#shapes.values()) shape.complete = undefined;
  }

  /** Samples the graph for new labels and properties. */
  look(reader: GraphSamples): void {
    const before = this.#shapes;
    // Sampling can be canceled, or run other statements, so the result is published at the end.
    const shapes = new Map<string, LabelSchema>();
    let hasChanged = false;
    for (const label of reader.source.labels()) {
      const known = before.get(label);
      const shape = known ?? this.#newShape(label);
      const { nodesSampled, nodesSampledAgain } = SQL_LIMITS;
      const max = known === undefined ? nodesSampled : nodesSampledAgain;
      const nodes = reader.sample({ label, after: shape.lastSampledId }, max, toTypes);
      for (const { properties } of nodes) shape.addSample(JSON.parse(properties));
      // Each time others, so that in the end all of them were looked at.
      shape.lastSampledId = nodes.length < max ? "" : (nodes.at(-1)?.id ?? "");
      hasChanged ||= known === undefined;
      shapes.set(label, shape);
    }
    hasChanged ||= this.#shapes !== before;
    this.#shapes = shapes;
    this.#foundMs = this.#clock.monotonicMs();
    if (hasChanged || before.size !== this.#shapes.size) this.generation += 1;
  }
}
