import {
  float,
  isList,
  kindOf,
  type Similarity,
  toVector,
  type Value,
  type Vector,
  VectorQuery,
} from "../../../storage/values/index.ts";
import { type CypherError, runtimeError } from "../errors.ts";
import { FLOAT } from "../types.ts";
import type { FunctionDefinition } from "./definition.ts";

/** The similarity of each function, by its name. */
export const SIMILARITIES: ReadonlyMap<string, Similarity> = new Map([
  ["vector.similarity.cosine", "cosine"],
  ["vector.similarity.euclidean", "euclidean"],
]);

/** @returns the vector, or the reason why the value is none, which continues "it …" */
export function vectorOrProblem(value: Value, similarity?: Similarity): Vector | string {
  const vector = toVector(value);
  if (vector !== undefined)
    return similarity === "cosine" && vector.squaredNorm === 0
      ? "has only zeros, and so no direction for the cosine to compare"
      : vector;
  if (!isList(value)) return `is ${kindOf(value)}, not a list of numbers`;
  if (value.length === 0) return "is empty";
  const at = value.findIndex((item) => toVector([item]) === undefined);
  const kind = kindOf(value[at] as Value);
  return kind === "float"
    ? `has ${value[at]} at index ${at}, which is not a finite 32-bit float`
    : `has a value of the type ${kind} at index ${at}, not a number`;
}

function similarityFunction([name, similarity]: readonly [string, Similarity]): FunctionDefinition {
  const invalid = (problem: string): CypherError =>
    runtimeError(
      "ArgumentError",
      "InvalidArgumentValue",
      `Invalid input for '${name}()': ${problem}`,
    );
  const argument = (value: Value, which: string): Vector => {
    const vector = vectorOrProblem(value, similarity);
    if (typeof vector !== "string") return vector;
    throw invalid(
      `Argument ${which} is not a valid vector for this similarity function: it ${vector}`,
    );
  };
  return {
    name,
    category: "Vector",
    description: `The ${similarity} similarity of two vectors, from 0 to 1.`,
    parameters: [
      { name: "a", kinds: ["list"] },
      { name: "b", kinds: ["list"] },
    ],
    returns: FLOAT,
    call: ([first = null, second = null]) => {
      const [a, b] = [argument(first, "a"), argument(second, "b")];
      if (a.dimensions === b.dimensions) return float(new VectorQuery(b, similarity).score(a));
      throw invalid(
        `The supplied vectors do not have the same number of dimensions: ${a.dimensions} and ${b.dimensions}`,
      );
    },
  };
}

export const VECTOR_FUNCTIONS: readonly FunctionDefinition[] = [...SIMILARITIES].map(
  similarityFunction,
);
