type Area = "localStorage" | "sessionStorage";

/** Browsers throw if storage is blocked or full. The console then works without it. */
export function readStored(area: Area, key: string): string | undefined {
  try {
    return window[area].getItem(`nornic.${key}`) ?? undefined;
  } catch {
    return undefined;
  }
}

/** The JSON array under a key of the local storage; empty if there is anything else. */
export function readStoredList(key: string): readonly unknown[] {
  try {
    const value: unknown = JSON.parse(readStored("localStorage", key) ?? "[]");
    return Array.isArray(value) ? value : [];
  } catch {
    return [];
  }
}

/**
 * @param value - undefined removes the key
 * @returns false if storage is blocked or full
 */
export function writeStored(area: Area, key: string, value: string | undefined): boolean {
  try {
    if (value === undefined) window[area].removeItem(`nornic.${key}`);
    else window[area].setItem(`nornic.${key}`, value);
    return true;
  } catch {
    return false;
  }
}
