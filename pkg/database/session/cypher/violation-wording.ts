import { readViolation } from "../../../replication/stored-texts.ts";

/**
 * Puts Neo4j's sentence before the message of a `CONSTRAINT_VIOLATED` error. Object mappers tell the
 * kinds of violation apart by it.
 */
export function withNeo4jWording(message: string): string {
  const violation = readViolation(message);
  if (violation === undefined) return message;
  const { isNode, id, label } = violation;
  const entity = `${isNode ? "Node" : "Relationship"}(${id})`;
  const scope = `with ${isNode ? "label" : "type"} \`${label}\``;
  if (violation.kind === "duplicate") {
    const { properties } = violation;
    const noun = properties.length > 1 ? "properties" : "property";
    return `${entity} already exists ${scope} and ${noun} \`${properties.join("`, `")}\`: ${message}`;
  }
  if (violation.kind === "missing")
    return `${entity} ${scope} must have the property \`${violation.property}\`: ${message}`;
  const { property, required, found } = violation;
  return `${entity} ${scope} required the property \`${property}\` to be of type \`${required}\`, but was of type \`${found}\`: ${message}`;
}
