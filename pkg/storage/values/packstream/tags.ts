/** PackStream structure tags of the value types. */
export const TAGS = {
  node: 0x4e,
  relationship: 0x52,
  unboundRelationship: 0x72,
  path: 0x50,
  date: 0x44,
  time: 0x54,
  localTime: 0x74,
  localDateTime: 0x64,
  dateTime: 0x49,
  dateTimeWithZone: 0x69,
  legacyDateTime: 0x46,
  legacyDateTimeWithZone: 0x66,
  duration: 0x45,
  point2d: 0x58,
  point3d: 0x59,
} as const;
