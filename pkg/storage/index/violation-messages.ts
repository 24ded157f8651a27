/** The messages of `CONSTRAINT_VIOLATED`. They are stored with a command's result: a format. */

import { entityOf, type SchemaDefinition } from "./schema-definition.ts";

const prefix = ({ name, label }: SchemaDefinition): string => `constraint "${name}" on ${label}`;

export function missingMessage(constraint: SchemaDefinition, id: string, name: string): string {
  return `${prefix(constraint)}: ${entityOf(constraint)} "${id}" has no ${name}`;
}

export function duplicateMessage(
  constraint: SchemaDefinition,
  pairs: readonly (readonly [string, string])[],
): string {
  const ids = pairs.map(([one, other]) => `"${one}" and "${other}"`).join(", ");
  const names = constraint.properties.join(", ");
  return `${prefix(constraint)}: ${entityOf(constraint)}s ${ids} have the same ${names}`;
}

export function wrongTypeMessage(constraint: SchemaDefinition, id: string, type: string): string {
  const { properties, propertyType } = constraint;
  const subject = `${properties[0]} of ${entityOf(constraint)} "${id}"`;
  return `${prefix(constraint)}: ${subject} has the type ${type}, and must be ${propertyType}`;
}
