/**
 * Object mappers tell the kinds of constraint violation apart by Neo4j's wording. The state
 * machine's messages are a stored format, so that wording is derived from them.
 */

const VIOLATION =
  /^constraint ".*?" on (.*?): (nodes?|relationships?|.+? of (?:node|relationship)) (".*)$/s;
const DUPLICATE = /^"(.*?)" and ".* have the same (.*)$/s;
const MISSING = /^"(.*)" has no (.*)$/s;
const WRONG_TYPE = /^"(.*)" has the type (.*), and must be (.*)$/s;

/** Puts Neo4j's sentence before the message of a `CONSTRAINT_VIOLATED` error. */
export function withNeo4jWording(message: string): string {
  const [, label, subject = "", rest = ""] = VIOLATION.exec(message) ?? [];
  const isNode = /nodes?$/.test(subject);
  const entity = isNode ? "Node" : "Relationship";
  const scope = `with ${isNode ? "label" : "type"} \`${label}\``;
  const [, holder, names] = (subject.endsWith("s") && DUPLICATE.exec(rest)) || [];
  if (names !== undefined) {
    const noun = names.includes(", ") ? "properties" : "property";
    const quoted = names.replaceAll(", ", "`, `");
    return `${entity}(${holder}) already exists ${scope} and ${noun} \`${quoted}\`: ${message}`;
  }
  const [, id, found, required] = WRONG_TYPE.exec(rest) ?? [];
  if (id !== undefined) {
    const property = subject.slice(0, subject.lastIndexOf(" of "));
    return `${entity}(${id}) ${scope} required the property \`${property}\` to be of type \`${required}\`, but was of type \`${found}\`: ${message}`;
  }
  const [, owner, name] = MISSING.exec(rest) ?? [];
  if (owner === undefined) return message;
  return `${entity}(${owner}) ${scope} must have the property \`${name}\`: ${message}`;
}
