/** The value of a `properties` column. */
export type StoredProperties = string;

/** The canonical JSON of a `properties` column, which the record's hash covers. */
export function propertiesText(stored: StoredProperties): string {
  return stored;
}
